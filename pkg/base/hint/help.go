package hint

// Help returns the command that prints a page of the manual, in the running program. Users have no checkout, so a
// message never names the file of a page.
func Help(topic string) Command {
	return Command{plugin: "help", snapshotX: "help"}.With(topic).Via("")
}
