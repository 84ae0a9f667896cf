package shop

type Cart struct {
	*Item
	extras
	Owner string
}

type extras struct {
	Promoted int
	Owner    string // hidden by Cart.Owner
}

func (extras) PromotedMethod() {}

type Item struct {
	Name       string
	Owner      string // only Cart had a field with this name
	InJSON     int    `json:"inJSON"`
	NotInJSON  int    `json:"-"`
	unexported int
}

func (Item) Old()              {}
func (Item) ByValue()          {}
func (*Item) ByPointer()       {}
func (Item) unexportedMethod() {}

type Price int

func (Price) String() string { return "" }

type Coupon struct{ Code string }
