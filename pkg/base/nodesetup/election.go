package nodesetup

import (
	"cmp"
	"strconv"
	"time"
)

// DefaultLeaseDuration is the default of a controller's flag --leader-elect-lease-duration.
const DefaultLeaseDuration = 15 * time.Second

// ElectionOf returns the election of a controller. flag returns the value of one of its flags, or "" if it is not set.
func ElectionOf(component string, flag func(name string) string) Election {
	e := DefaultElection(component)
	e.Namespace = cmp.Or(flag("leader-elect-resource-namespace"), e.Namespace)
	e.Lease = cmp.Or(flag("leader-elect-resource-name"), e.Lease)

	if elects, err := strconv.ParseBool(flag("leader-elect")); err == nil {
		e.Disabled = !elects
	}
	if duration, err := time.ParseDuration(flag("leader-elect-lease-duration")); err == nil {
		e.LeaseSeconds = duration.Seconds()
	}
	return e
}

// Duration returns how long a leader may act after it has renewed its lease. A new leader waits that long.
func (e Election) Duration() time.Duration {
	return cmp.Or(time.Duration(e.LeaseSeconds*float64(time.Second)), DefaultLeaseDuration)
}
