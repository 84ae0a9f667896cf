package main

// cost is the time of a part, and the way in which it rotates. A part has a turn or a share, but not both: it would run
// the same cases in each of its turns.
type cost struct {
	minutes   float64 // with all cases; 0 if that has not been measured
	regrouped bool    // tests have moved since the measurement, each with an equal share of its part's time

	turn int // the only turn in which the part runs; 0 is every turn

	share float64 // the largest share of its cases that one turn runs; 0 if its tests do not get TEST_TURNS
	fixed float64 // the minutes that do not depend on the cases, such as a cluster's start; assumed, not measured
}

// times returns the costs by the names of the parts. The minutes were measured on the commits 9b28078f to 3f6362ad or later, on
// two cores that two or three parts shared. To update them, copy the column TIME of "TEST_FULL=1 make test-all".
func times() map[string]cost {
	return map[string]cost{
		// These parts run completely in every turn.
		"e2e-restore":            {minutes: 22, regrouped: true},
		"e2e-objects":            {minutes: 13, regrouped: true},
		"e2e-status":             {minutes: 9, regrouped: true},
		"e2e-undo":               {minutes: 12},
		"e2e-released":           {minutes: 17},
		"e2e-Cluster":            {minutes: 10},
		"e2e-Downgrade":          {minutes: 33},
		"e2e-DowngradeFails":     {minutes: 21},
		"e2e-Inhabited":          {minutes: 13},
		"e2e-InhabitedCluster":   {minutes: 10},
		"e2e-InhabitedDowngrade": {minutes: 11},
		"e2e-Outages":            {minutes: 14},
		"e2e-Recover":            {minutes: 12},
		"e2e-UndoAdvice":         {minutes: 2},
		"stores":                 {minutes: 6},
		"salvage":                {minutes: 7},
		"plugins":                {minutes: 12},
		"integration":            {minutes: 4},
		"packages":               {minutes: 9},
		"race":                   {minutes: 12}, // measured together with race-transport

		// These parts run some of their cases in every turn.
		"e2e-Advice":          {minutes: 37, fixed: 3, share: 2. / 10},
		"e2e-Cluster-killed":  {minutes: 38, fixed: 3, share: 2. / 10},
		"e2e-Faults":          {minutes: 15, fixed: 3, share: 1. / turns},
		"e2e-Killed":          {minutes: 38, fixed: 3, share: 1. / turns},
		"e2e-Link":            {minutes: 8, fixed: 0.5, share: 1. / turns}, // without its sample of long outages
		"e2e-RandomDisasters": {minutes: 20, fixed: 3, share: 2. / 6},
		"e2e-StatefulSets":    {minutes: 27, fixed: 3, share: 8. / 27},
		"faults-syscalls":     {minutes: 12, fixed: 1, share: 1. / turns},
		"faults-requests":     {minutes: 22, fixed: 1, share: 1. / turns},
		"faults":              {minutes: 13, fixed: 1, share: 1. / turns},
		"damage-stale":        {share: 2. / 9},
		"damage-cuts":         {share: 1. / turns},
		"damage":              {share: 1. / 4},
		"archive":             {minutes: 13, fixed: 1, share: 1. / 3},
		"archiver":            {minutes: 39, fixed: 4, share: 1. / turns},
		"noderestore":         {minutes: 17, fixed: 2, share: 1. / turns},

		// These parts run in one turn. All turns take about the same time.
		"e2e-layouts":        {minutes: 32, turn: 1},
		"e2e-InhabitedUnits": {minutes: 5, turn: 1},
		"e2e-Topologies":     {minutes: 13, turn: 1},

		"release":              {minutes: 26, turn: 2},
		"e2e-ClusterInUnits":   {minutes: 13, turn: 2},
		"e2e-DamagedInUnits":   {minutes: 5, turn: 2},
		"e2e-AdviceOnMachines": {minutes: 6, turn: 2},

		"e2e-places":            {minutes: 11, turn: 3, regrouped: true},
		"e2e-Cluster-cut":       {minutes: 12, turn: 3},
		"e2e-NewMachine":        {minutes: 8, turn: 3},
		"e2e-Rejoin":            {minutes: 5, turn: 3},
		"e2e-AddressesChanged":  {minutes: 5, turn: 3},
		"e2e-Suggestions":       {minutes: 3, turn: 3},
		"e2e-WithoutKubernetes": {minutes: 2, turn: 3},

		"e2e-ClusterInAllUnits": {minutes: 16, turn: 4},
		"e2e-Cluster-fails":     {minutes: 7, turn: 4},
		"e2e-BarrierInCluster":  {minutes: 8, turn: 4},
		"e2e-AdviceAfterReboot": {minutes: 6, turn: 4},
		"e2e-Rebuild":           {minutes: 5, turn: 4},
		"e2e-DamagedDatabase":   {minutes: 5, turn: 4},
		"e2e-Mixture":           {minutes: 3, turn: 4},

		"e2e-Cluster-killed-workstation": {minutes: 12, turn: 5},
		"e2e-variants":                   {minutes: 8, turn: 5, regrouped: true},
		"e2e-TimeMachine":                {minutes: 6, turn: 5},
		"e2e-StatefulSetLosesNode":       {minutes: 5, turn: 5},
		"e2e-AdviceWhenEmptied":          {minutes: 4, turn: 5},
		"e2e-SeveralMembers":             {minutes: 4, turn: 5},
		"e2e-AllMachinesGone":            {minutes: 4, turn: 5},
		"e2e-SuggestionsOnCertificates":  {minutes: 3, turn: 5},
	}
}
