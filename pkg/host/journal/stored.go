package journal

import "time"

// Stored opens a run whose plan and journal the caller stores, for example in a ConfigMap. If text is empty, the run is
// new. add must append the line of a record to the journal, permanently. Such a run has no directory, and keeps no files.
func Stored(name string, plan, text []byte, add func(r Record, line []byte) error) (*Run, error) {
	r := &Run{Name: name, folder: &Folder{now: time.Now}, add: add}
	if len(text) == 0 {
		r.plan = plan
		return r, r.append(Record{Event: Created, Plan: digest(plan)})
	}
	var err error
	r.content, err = readContent(text, func() ([]byte, error) { return plan, nil })
	return r, err
}
