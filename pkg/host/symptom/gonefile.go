package symptom

// GoneFile is a file in the flags of a running component that does not exist.
type GoneFile struct {
	Component string `json:"component"`
	Flag      string `json:"flag"` // without dashes
	Path      string `json:"path"` // on the node
}

// Words returns a clause about the consequence.
func (g GoneFile) Words() string {
	return g.Component + " cannot start again, because " + g.Path + " of its --" + g.Flag + " does not exist"
}
