package status

import (
	"os"
	"strings"
	"testing"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/history"
	"consort/shared/shellword"
)

// want checks the states, warnings and commands of a report.
func (w *world) want(text, commands string) {
	w.Helper()
	r, lines := w.report()
	if got := strings.Join(r.Commands, "; "); !strings.Contains(lines, text) || got != commands {
		w.Errorf("have\n%s\nand the commands %q; want %q and %q", lines, got, text, commands)
	}
}

func (w *world) step(i int) *history.Step { return w.record.Steps()[i] }

func TestRepeatedUpdate(t *testing.T) {
	w := newWorld(t)
	w.do("mk <raw >cat; add ?cat >cat; add ?cat >cat")
	w.want("[cat] may be out of date", "")
	w.want("more than once. To rebuild the file, run these steps: mk; add", "")

	facts := Facts{Retracted: map[string]bool{w.step(0).Inputs.Files[w.dir+"/raw"].SHA256 + ".raw": true}}
	r := New(w.record, w.dir, w.dir).Report(t.Context(), history.NewDisk(hashindex.Open("", "")), facts, Shell{Quote: shellword.Quote})
	if r.UpToDate || len(r.Commands) > 0 {
		t.Errorf("after the retraction of the raw data, have %+v; want outdated files and no command", r)
	}
}

func TestListedFiles(t *testing.T) {
	w := newWorld(t)
	w.do("sum <a.dat <b.dat >s; edit c.dat; sum <a.dat <b.dat >s")
	for _, s := range w.record.Steps() {
		s.Words = []string{"sum", "a.dat", "b.dat"}
	}
	w.step(1).Inputs.Files[w.dir+"/c.dat"] = history.Input{} // uploaded, and not read
	w.record.KeepNew(w.step(1), w.step(0))
	w.step(1).Finish()
	w.want("c.dat is new", "")

	New(w.record, w.dir, w.dir).Ignore(w.dir + "/c.dat")
	if r, lines := w.report(); !r.UpToDate || len(r.Hints) > 0 {
		t.Errorf("after --ignore, have\n%s\nwant everything up to date, and no hint", lines)
	}
	w.do("rm a.dat")
	w.want("an argument names the missing file a.dat", "")
}

func TestNewFileForPatternOfRows(t *testing.T) {
	w := newWorld(t)
	w.do("row <a.dat >scan/1/n; edit b.dat")
	sweep := w.step(0)
	sweep.Options = []history.Option{{Name: "each", Value: "f=@*.dat"}}
	night := sweep.Inputs.Files[w.dir+"/a.dat"]
	night.IsOfRow = true
	sweep.Inputs.Files[w.dir+"/a.dat"] = night
	w.want("may be out of date: b.dat is new", "consort run --each 'f=@*.dat' row")

	sweep.Options = append(sweep.Options, history.Option{Name: "without", Value: "b*"})
	w.do("edit a.dat")
	w.want("b.dat matches both --each and --without", "")
}

func TestWithoutOfFailedRun(t *testing.T) {
	w := newWorld(t)
	w.do("fit <a.dat >out; fit !fail; edit a.dat")
	w.step(1).Options = []history.Option{{Name: "without", Value: "a.dat"}, {Name: "without", Value: "notes"}}
	w.want("a.dat has changed", "consort run --without notes fit")
}

func TestOrphanedRows(t *testing.T) {
	w := newWorld(t)
	w.do("row <code <a.dat >scan/1/n; sum <scan/1/n >s")
	sweep := w.step(0)
	sweep.Sweep = "scan"
	sweep.OtherRows = map[string]bool{w.dir + "/scan/1": false}
	w.want("did not include these outdated rows: scan/1", "")
	sweep.OtherRows[w.dir+"/scan/1"] = true
	w.want("[s] up to date", "")

	night := sweep.Inputs.Files[w.dir+"/a.dat"]
	night.IsOfRow = true
	sweep.Inputs.Files[w.dir+"/a.dat"] = night
	w.do("rm a.dat")
	w.want("rows for missing files: a.dat", "")
	New(w.record, w.dir, w.dir).Ignore(w.dir)
	w.want("[s] up to date", "")
	w.do("edit code")
	w.want("did not include these outdated rows: scan/1", "")
}

func TestFailedSweepWithoutFiles(t *testing.T) {
	w := newWorld(t)
	w.do("row !fail; other >out")
	sweep := w.step(0)
	sweep.Sweep = "scan"
	w.want("[out] up to date", "")
	sweep.Rows = map[string]bool{"j2": true}
	w.want("[] failed: sweep scan", "consort run --replace row")
}

func TestNoNeedlessAdvice(t *testing.T) {
	w := newWorld(t)
	w.do("fit <a.dat >out; show; edit b.dat")
	w.step(1).PrintedTo = "b.dat"
	if r, lines := w.report(); len(r.Hints) > 0 {
		t.Errorf("have\n%s\nwant no hint about the file to which a command has printed", lines)
	}

	if err := os.Truncate(w.dir+"/out", 0); err != nil {
		t.Fatal(err)
	}
	if r, lines := w.report(); len(r.Warnings) > 0 || len(r.Commands) != 1 {
		t.Errorf("have\n%s\nwant a command for the empty file, and no warning", lines)
	}
}

func TestFailureHoldsUpNoOtherCommand(t *testing.T) {
	const hint = "crash has failed. If you no longer need that command, run: consort status --forget j1"
	w := newWorld(t)
	w.do("crash >info !fail")
	if r, lines := w.report(); len(r.Hints) > 0 {
		t.Errorf("have\n%s\nwant no hint about the latest command", lines)
	}

	w.do("show <info >page; fit <model >chain; edit model")
	w.want(hint, "consort run fit; consort run crash; consort run show")
	w.do("crash >info !fail")
	w.want(hint, "consort run fit; consort run crash; consort run show")
}

func TestWarningsRepeatNothing(t *testing.T) {
	for events, want := range map[string]int{
		"fit:A >chain; plot <chain >A; fit:B >chain":                          0,
		"fit:A >chain; plot:A <chain >A; fit:B >chain; plot:B <chain >B":      1,
		"f <code >cache >out; f <code <cache >out; plot <out >fig; edit code": 1,
		"f:1 <f <a >out; plot <out >fig; tex <fig >pdf; edit a; rm f":         1,
	} {
		w := newWorld(t)
		w.do(events)
		if r, lines := w.report(); len(r.Warnings) != want {
			t.Errorf("%s\n%s\nwant %d warnings", events, lines, want)
		}
	}
}
