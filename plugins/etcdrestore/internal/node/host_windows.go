package node

func enterHost() error { return nil }
