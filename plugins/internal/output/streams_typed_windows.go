package output

import "golang.org/x/sys/windows"

func dropTyped(fd int) { _ = windows.FlushConsoleInputBuffer(windows.Handle(fd)) }
