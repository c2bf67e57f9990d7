package worldtest

import (
	"consort/shared/filestamp"
	"consort/shared/testenv"
)

// releasedWheel is a notebook with the Python package of the release, which reads the notes about undelivered jobs itself.
type releasedWheel struct{ notebook string }

func (c *releasedWheel) store(w *scriptWork) []string {
	w.fetchWheel()
	c.notebook = "PYTHONPATH=" + w.wheel + " " + testenv.Python(w) + " -B notebook.py "
	w.sh(c.notebook + "start old")
	return nil
}

func (c *releasedWheel) resume(w *scriptWork) {
	w.asOperator("site", "drain", "oslo")
	w.sh(c.notebook + "start new")
	w.asOperator("site", "resume", "oslo")
	if filestamp.Identity(w.dir) != "" {
		w.sh("mv ../wheel ../renamed")
		w.folder = "projects/renamed"
	}

	w.sh("consort status")
	w.wantPrinted(c.notebook+"wait; cat old.out new.out", "old\nnew")
	w.status("up to date", "up to date")
}
