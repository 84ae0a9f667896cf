package main

import (
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
)

// bytesPerKey makes the values for diff small, so that the number of keys determines the time.
const bytesPerKey = 50

// diffGroup compares diff for many keys with diff for a tenth of them.
func diffGroup() group {
	const (
		fewEqual    = "a tenth of the keys, equal"
		manyEqual   = "all keys, equal"
		fewChanged  = "a tenth of the keys, 10% changed"
		manyChanged = "all keys, 10% changed"
	)
	return group{
		name:     groupDiff,
		ownData:  true,
		readOnly: true,
		setUp: func(b *bench) {
			b.generatePair("few", b.diffKeys/10)
			b.generatePair("many", b.diffKeys)
		},
		contestants: []contestant{
			{name: fewEqual, run: diff("few.db", "few.db")},
			{name: manyEqual, run: diff("many.db", "many.db")},
			{name: fewChanged, run: diff("few.db", "few-later.db")},
			{name: manyChanged, run: diff("many.db", "many-later.db")},
		},
		claims: []claim{
			{"equal: all keys against a tenth", manyEqual, fewEqual, 1, 12, seconds},
			{"equal: resident MiB", manyEqual, "", 1 << 20, 512, resident},
			{"10% changed: all keys against a tenth", manyChanged, fewChanged, 1, 12, seconds},
			{"10% changed: resident MiB", manyChanged, "", 1 << 20, 512, resident},
		},
	}
}

// generatePair creates the snapshots NAME.db and NAME-later.db, in which a tenth of the keys differ.
func (b *bench) generatePair(name string, keys int) {
	o := fixture.Options{Keys: keys, Bytes: int64(keys) * bytesPerKey}
	b.generate(name+".db", o)
	o.Later = keys / 10
	b.generate(name+"-later.db", o)
}

func diff(snapshot, other string) func(*bench) sample {
	return func(b *bench) sample {
		return b.exec(b.plugin, "diff", filepath.Join(b.dir, snapshot), filepath.Join(b.dir, other))
	}
}
