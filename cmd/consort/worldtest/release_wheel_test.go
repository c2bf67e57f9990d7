package worldtest

import "consort/shared/testenv"

// releasedWheel is a notebook with the Python package, which reads the notes about undelivered jobs itself.
type releasedWheel struct{ notebook string }

func (c *releasedWheel) install(w *scriptWork) {
	c.notebook = "PYTHONPATH=" + w.fetchWheel() + " " + testenv.Python(w) + " -B notebook.py "
}

func (c *releasedWheel) store(w *scriptWork) []string {
	c.install(w)
	w.sh(c.notebook + "start old")
	return nil
}

func (c *releasedWheel) resume(w *scriptWork) {
	if w.isBelowFloor() {
		c.install(w)
	}

	w.asOperator("site", "drain", "oslo")
	w.sh(c.notebook + "start new")
	w.asOperator("site", "resume", "oslo")
	w.renameProject()

	w.sh("consort status")
	w.wantPrinted(c.notebook+"wait; cat old.out new.out", "old\nnew")
	w.status("up to date", "up to date")
}
