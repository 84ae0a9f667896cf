package shop

type Cart struct {
	*Item
	Owner string
}

type Item struct{ Name string }

func (Item) Old() {}

type Price int
