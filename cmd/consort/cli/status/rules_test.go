package status

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/shared/filelist"
	"consort/shared/prov"
	"consort/shared/script"
)

// do plays events: "edit FILE", "rm FILE", "cp FROM TO", "accept PATH", "ignore PATH", or a command with what it does:
// <read >write +append -remove =constant !fail. Commas separate the words of a command. Each write gives new content, as
// an unseeded fit does, except that of a constant. The files that are first read are there from the start.
func (w *world) do(events string) {
	isMentioned := map[string]bool{}
	for word := range strings.FieldsSeq(strings.ReplaceAll(events, ";", "")) {
		name := strings.TrimLeft(word, "<>+=-")
		if word[0] == '<' && !isMentioned[name] && !w.has(name) {
			w.edit(name)
		}
		isMentioned[name] = true
	}

	for event := range strings.SplitSeq(events, ";") {
		switch words := strings.Fields(event); words[0] {
		case "edit":
			w.edit(words[1])
		case "rm":
			w.remove(words[1])
		case "cp":
			w.put(words[2], w.content[words[1]])
		case "accept":
			found, _ := w.project().Accept(words[1], w.path(words[1]))
			w.dismiss(found)
		case "ignore":
			w.dismiss(w.project().Ignore(w.path(words[1])))
		default:
			w.runActions(strings.ReplaceAll(words[0], ",", " "), words[1:])
		}
	}
}

func (w *world) dismiss(found history.Dismissals) {
	if err := w.record.Dismiss(w.dir, found); err != nil {
		w.Fatal(err)
	}
}

func (w *world) runActions(line string, actions []string) {
	if main := strings.Fields(line)[0]; strings.HasSuffix(main, ".sh") && !w.has(main) {
		w.edit(main)
	}
	w.commands[line] = func(j *job) {
		for _, action := range actions {
			switch name := action[1:]; action[0] {
			case '<':
				j.read(name)
			case '>':
				j.write(name, fmt.Sprint("result ", j.clock))
			case '=':
				j.write(name, "constant "+name)
			case '+':
				j.access[name] = max(j.access[name], script.MaybeRead)
				j.write(name, fmt.Sprint(j.content[name], "line ", j.clock, "\n"))
			case '-':
				j.remove(name)
			default:
				j.hasFailed = true
			}
		}
	}
	w.run(line)
}

// storedWorld has a record on the disk, which dismissals need.
func storedWorld(t *testing.T) *world {
	w := newWorld(t)
	var err error
	if w.record, err = history.Open(t.TempDir(), w.dir, ""); err != nil {
		t.Fatal(err)
	}
	return w
}

// want checks the lines and the commands of a report. Without commands and a doubt in the text, the check must pass.
func (w *world) want(about, text, commands string) {
	w.Helper()
	r, lines := w.report()
	got := strings.ReplaceAll(strings.Join(r.Commands, "; "), "consort run ", "")
	isSettled := commands == "" && (strings.Contains(text, string(UpToDate)) || strings.Contains(text, string(Leftover)))
	if !strings.Contains(lines, text) || got != commands || r.UpToDate != isSettled {
		w.Errorf("%s\n%s\nand the commands %q; want %q and %q", about, lines, got, text, commands)
	}
}

type example struct{ events, text, commands string }

func checkExamples(t *testing.T, at site, examples []example) {
	t.Helper()
	for _, c := range examples {
		w := storedWorld(t)
		w.site = at
		w.do(c.events)
		w.want(c.events, c.text, c.commands)
	}
}

const chain = "fit <model >chain; plot <chain <style >fig; "

func TestInputs(t *testing.T) {
	checkExamples(t, withWatcher, []example{
		{chain + "edit notes.md", "[fig] up to date", ""},
		{chain + "edit model", "[chain] out of date: model has changed\n[fig] out of date: needs chain", "fit; plot"},
		{chain + "edit style", "[chain] up to date", "plot"},
		{chain + "rm style", "[fig] out of date: style is missing", "plot"},
		{chain + "cp model old; edit model; cp old model; rm old", "[fig] up to date", ""},
		{chain + "fit2 <model >chain", "[fig] out of date: chain has changed", "plot"},
		{"fit <model =chain; plot <chain >fig; edit model; fit <model =chain", "[fig] up to date", ""},
		{"plot <chain >fig; fit <model >chain; edit model", "[fig] out of date", "fit; plot"},
		{"make <.git/index <ReadMe >stamp; edit ReadMe", "ReadMe has changed", "make"},
		{"unzip <raw.gz >raw -raw.gz", "[raw] up to date", ""},
	})
}

func TestFilesHaveTheStateOfTheirWriters(t *testing.T) {
	const (
		models = "model,a <calib >a; plot <a >fig; edit calib; model,b <calib >b"
		cache  = "f <raw >cache >out; f <cache >out; "
		build  = "make <x <calib >a >b; edit calib; make <calib >a"
		cycle  = "a <p =x; b <x =y; edit p; a <y =x; b <x =y; a <y =x"
	)
	checkExamples(t, withWatcher, []example{
		{models, "[a] out of date: calib has changed\n[fig] out of date: needs a\n[b] up to date", "model a; plot"},
		{cache + "edit notes.md", "[cache] left over", ""},
		{cache + "edit raw", "[out] out of date: cache has data from before raw changed", "f"},
		{cache + "edit raw", "may keep them or use them again: cache. ", "f"},
		{cache + "edit raw; rm cache", "[out] out of date: cache has data", "f"},
		{build, "[a] up to date: \n[b] out of date: calib has changed", "make"},
		{build, `as with "make -B". If they are still right, run "consort status --accept b"`, "make"},
		{"make <p >a; make", "[a] up to date", ""},
		{"make <p >a; make; rm a", "a is missing", "make"},
		{"sim <p >a; edit p; sim <p >b; rm a", "[b] up to date", ""},
		{chain + "rm chain", "[fig] up to date", ""},
		{chain + "rm chain; edit style", "[fig] out of date: style has changed", "fit; plot"},
		{chain + "clean -chain; edit model", "chain has data from before model changed", "fit; plot"},
		{chain + "clean -chain -fig; other >x", "[x] up to date", ""},
		{chain + "rm fig", "[fig] out of date: fig is missing", "plot"},
		{"a >x >y >z; rm x; rm y", "[x y] out of date: 2 outputs are missing\n[z] up to date", "a"},
		{chain + "edit fig", "fig was edited\nThe commands overwrite your edits of these files, so copy them first: fig", "plot"},
		{chain + "edit chain; plot <chain >fig", "[fig] out of date: needs chain", "fit; plot"},
		{"fit <p >a; cp a b; plot <b >fig; edit p; fit <p >a", "b has data from before p changed", "plot"},
		{"fit,1 <p >a; cp a .old; fit,2 <p >a; cp .old a; edit p", "[a] out of date", "fit 1"},
		{cycle, "out of date", "a; b"},
		{"a <p =x; b <x =y; a <p <y =x", "[y] up to date", ""},
	})
}

func TestCheckpoints(t *testing.T) {
	const three = "run <p >state; run <p <state >state; run <p <state >state; "
	checkExamples(t, withWatcher, []example{
		{three + "edit notes.md", "[state] up to date", ""},
		{three + "edit p", "use them again: state.", "run"},
		{three + "edit p; run <p <state >state", "state has data from before p changed", "run"},
		{three + "edit p; run <p <state >state; rm state; run <p >state", "[state] up to date", ""},
		{three + "edit p; accept state; run <p <state >state", "[state] up to date", ""},
		{three + "plot <state >fig; run <p <state >state", "[fig] out of date: state has changed", "plot"},
		{three + "edit state; run <p <state >state", "it was edited before run rewrote it", "run"},
		{"run <p >state !fail; run <p <state >state", "state has old data: job j", "run"},
		{"a <p >x; b <x <q >x; edit q", "[x] out of date: q has changed", "a; b"},
		{"a <p >x; b <x >x; c <x >y; a <p >x", "[] out of date: x has changed", "b; c"},
		{"scan,1 <par >par >r1; scan,2 <par >par >r2", "[r1] up to date", ""},
		{"scan,1 <par >par >r1; edit par; scan,2 <par >par >r2", "[r1] out of date: par has changed\n[par r2] up to date", "scan 1; scan 2"},
		{"scan <par >par >r; edit par; scan <par >r", "[r] up to date", ""},
		{"scan <par >par >r; edit par; scan <par >par >r", "[par r] up to date", ""},
	})
}

func TestLongChainSurvivesPruning(t *testing.T) {
	w := newWorld(t)
	w.do("f <raw >c; " + strings.Repeat("f <c >c; ", 120) + "edit raw")
	w.record.Prune(w.dir)
	w.want("121 runs", "c has data from before raw changed", "f")
}

func TestAppendedFiles(t *testing.T) {
	const (
		rows  = "add,g <g.in +table; add,r <r.in +table; add,i <i.in +table; "
		again = "add,g <g.in +table; add,r <r.in +table; add,i <i.in +table"
		all   = "add g; add r; add i"
	)
	for _, at := range []site{withWatcher, withoutWatcher} {
		checkExamples(t, at, []example{
			{rows + "plot <table >fig", "[fig] up to date", ""},
			{rows + "edit g.in", "[table] may be out of date: table has data from before g.in changed", all},
			{rows + "edit g.in", "use them again: table.", all},
			{rows + "edit g.in; " + again, "table has data from before g.in changed", all},
			{rows + "edit g.in; " + again + "; rm table", "table", all},
			{rows + "edit g.in; rm table; " + again, "[table] up to date", ""},
			{rows + "rm table; add,g <g.in +table", "table has changed", "add r; add i"},
		})
	}
	checkExamples(t, withWatcher, []example{
		{"sim <p >out +sim.log; edit p; sim <p >out +sim.log", "sim.log has data from before p changed", "sim"},
		{"sim <p >out +sim.log; edit p; sim <p >out +sim.log; ignore sim.log", "[out sim.log] up to date", ""},
	})
}

func TestNewData(t *testing.T) {
	const fit = "fit.sh <data/a.dat >out.txt; "
	checkExamples(t, withWatcher, []example{
		{fit + "edit data/b.dat", "[out.txt] may be out of date: data/b.dat is new", "fit.sh"},
		{fit + "edit data/b.dat", "run: consort status --ignore data/b.dat", "fit.sh"},
		{fit + "edit data/b.dat; fit.sh <data/a.dat >out.txt", "up to date", ""},
		{fit + "edit data/b.csv; edit b.dat; edit other.sh", "up to date", ""},
		{"fit.sh,data/a.dat <data/a.dat >out; edit data/b.dat", "up to date", ""},
		{"a <in.txt >a.txt; b <in.txt >b.txt; c <a.txt >c.txt", "up to date", ""},
		{"row.sh,1 >1.txt; sum.sh <1.txt >s; row.sh,2 >2.txt", "[s] may be out of date: 2.txt is new", "sum.sh"},
		{"tool.sh,in >1.txt; fit.sh <1.txt >s; tool.sh,out <s >2.txt", "up to date", ""},
		{"t.sh,1 >1.txt; t.sh,sum <1.txt >s; t.sh,2 >2.txt", "2.txt is new", "t.sh sum"},
		{"make,1 >1.txt; sum.sh <1.txt >s; make,2 >2.txt", "2.txt is new", "sum.sh"},
		{"sh,a >a.txt; sh,b <a.txt >b.txt; sh,c <a.txt >c.txt", "up to date", ""},
		{"r.sh,1 >1.txt; r.sh,2 >2.txt; plot <2.txt >fig; rm 2.txt; sum <1.txt >s", "2.txt was deleted before", "r.sh 2; plot; sum"},
		{fit + "edit data/b.dat; fix <data/b.dat >data/b.dat", "data/b.dat is new", "fit.sh"},
		{"early >x; fit <1.txt >s; early >x >2.txt", "2.txt is new", "fit"},
	})
}

func TestTheUsersWord(t *testing.T) {
	const cache = "f <raw >cache >out; f <cache >out; edit raw; "
	checkExamples(t, withWatcher, []example{
		{chain + "edit model; accept model", "[fig] up to date", ""},
		{chain + "edit model; accept model; edit model", "model has changed", "fit; plot"},
		{chain + "edit model; accept chain", "[chain] up to date: \n[fig] up to date", ""},
		{chain + "edit model; accept chain; edit model", "model has changed", "fit; plot"},
		{chain + "edit model; edit style; accept chain", "[fig] out of date: style has changed", "plot"},
		{chain + "edit model; accept fig", "[fig] up to date", "fit; plot"},
		{chain + "edit fig; accept fig", "[fig] up to date", ""},
		{chain + "edit fig; accept fig; edit style", "style has changed", "plot"},
		{"a <p >x >y; edit p; accept x", "[x] up to date: \n[y] out of date", "a"},
		{"a <p >x >y; edit p; accept j2", "[x y] up to date", ""},
		{chain + "fit <model >chain; edit model; accept chain", "[chain] up to date: \n[fig] out of date: chain has changed", "plot"},
		{chain + "fit <model >chain; accept chain", "[fig] up to date", ""},
		{"m <p >a >prog; run <prog >out; edit p; m <p <a >prog; accept j2", "[out] out of date: prog has changed", "run"},
		{"f <k >x; cp k 1; edit k; accept k; cp k 2; cp 1 k; g <k >y; cp 2 k; rm 1; rm 2", "[y] out of date: k has changed", "g"},
		{"f <a.dat >x >y; edit b.dat; rm y; ignore .", "y is missing", "f"},
		{"f <p <q >x; edit p; accept x; edit q", "[x] out of date: q has changed", "f"},
		{chain + "rm chain; edit model; ignore chain; " + chain + "edit model", "[fig] out of date", "fit; plot"},
		{"f <d/a.dat <d/b.dat >x; edit d/c.dat; rm d/b.dat; ignore d", "d/b.dat is missing", "f"},
		{"f <k >t; f <k <t >t; p <t >fig; edit k; f <k <t >t; ignore t", "[t] up to date: \n[fig] out of date: t has changed", "p"},
		{chain + "edit style; ignore style; edit style", "[fig] up to date", ""},
		{chain + "rm fig; ignore fig", "[chain] up to date", ""},
		{chain + "rm fig; ignore fig; plot <chain <style >fig; edit style", "style has changed", "plot"},
		{cache + "ignore cache; edit raw", "[cache] left over", ""},
		{"f <p >db; f <p <db >db; edit p; f <p <db >db; ignore db; edit p", "[db] out of date: p has changed", "f"},
		{"f <d/a.dat >x; edit d/b.dat; edit d/a.dat; ignore d", "d/a.dat has changed", "f"},
		{"f <d/a.dat >x; edit d/b.dat; ignore d; f <d/b.dat >x; edit d/b.dat", "d/b.dat has changed", "f"},
		{"f <d/a.dat >x; edit d/b.dat; accept d/b.dat; edit d/b.dat", "d/b.dat is new", "f"},
	})
}

func TestUncertainReads(t *testing.T) {
	const twice = "f <p >tmp >out; edit p; f <p >tmp >out"
	checkExamples(t, withWatcher, []example{{twice, "[out tmp] up to date", ""}})
	checkExamples(t, withoutWatcher, []example{
		{twice, "may be out of date: out has data from before p changed", "f"},
		{"a >x >log; b >y >log; c >z >log", "[log z] up to date", ""},
		{"fit,a >chain; fit,b >chain; rm chain; fit,c >chain", "[chain] up to date", ""},
		{"a >x; b >x; c <x >y; a >x", "[] may be out of date: x has changed", "b; c"},
	})
	checkExamples(t, blind, []example{
		{twice, "[out tmp] up to date", ""},
		{"edit notes; " + chain + "edit notes", "[chain] unknown: notes has changed", "fit; plot"},
		{"a <p >x; b >x; b >x; edit p", "[x] unknown", "b"},
		{"f <p =x; g <x =y; edit p; f <p =x; g <x =y", "[y] up to date", ""},
		{"f <p +t; edit p; f <p +t", "t has data from before p changed", "f"},
	})
}

func TestCommands(t *testing.T) {
	checkExamples(t, withWatcher, []example{
		{chain + "fit <model >chain !fail", "[chain] failed", "fit; plot"},
		{chain + "typo !fail", "[] failed: job j", "typo"},
		{chain + "typo !fail; other", "[fig] up to date", ""},
		{"crash >info !fail; show <info >page; " + chain + "edit model", "needs info", "fit; plot; crash; show"},
		{"crash >info !fail; other >x", "If you no longer need crash, run: consort status --forget j1", "crash"},
		{"a <p >x >y; b >x; c <x >z; edit p", "[x] up to date", "a; b; c"},
		{"a <p >x >log; b >y >log; edit p", "[log y] up to date", "a"},
		{"f.sh <p >x; g <x >y; rm f.sh", "f.sh is missing", ""},
		{"f.sh,a >tmp; p.sh,a <tmp >a; f.sh,b >tmp; p.sh,b <tmp >b", "to update it, run f.sh a first", ""},
		{"bias <flux >flux >log; use <flux >out; rm log", "because it would update these files a second time: flux.", ""},
		{"bias <flux >flux >log; ignore flux; rm log", "log is missing", "bias"},
		{"f <p +a +b +c +d >x; f <p +a +b +c +d >x; edit p", `"consort status --accept a --accept b --accept c --accept d"`, "f"},
		{"m <p >a >b >c >d >x; edit p; m <p >x", `"consort status --accept j2"`, "m"},
		{"f,p <p >x; rm p", "because an argument names the missing file p", ""},
	})
}

func TestCopyWithSeveralOrigins(t *testing.T) {
	w := newWorld(t)
	w.edit("p")
	for _, name := range []string{"x", "y"} {
		w.commands["sim "+name] = func(j *job) { j.write(name, sum(j.read("p"))) }
		w.run("sim " + name)
	}
	w.do("cp x best; plot <best >fig; edit p")
	w.run("sim x")
	w.run("sim y")
	w.want("a copy of one of two equal outputs", "[fig] out of date: best has data from before p changed", "plot")
}

func TestPendingJob(t *testing.T) {
	w := newWorld(t)
	w.do(chain + "edit model")
	s := w.submit("fit")
	w.record.Add(s)
	w.want("a detached job", "[] not downloaded", "--attach "+s.ID+"; plot")
	w.do("edit model")
	w.want("an edit after its start", "[] not downloaded", "fit; plot")
}

func TestRetractions(t *testing.T) {
	w := storedWorld(t)
	w.do(chain + "edit notes.md")
	w.facts.Retracted = map[string]bool{prov.ResultID(w.record.Steps()[0].ID, "").String(): true}
	w.do("accept .")
	w.want("a retracted output", "[chain] out of date: chain is retracted", "fit; plot")

	w.facts.Retracted = map[string]bool{filelist.Hash([]byte(w.content["model"])) + ".model": true}
	w.want("retracted raw data", "[chain] out of date: model is retracted", "")
}

func TestOnlyCodeChangesNotebook(t *testing.T) {
	const text = `{"nbformat": 4, "metadata": {}, "cells": [{"cell_type": "code", "source": "%s", "execution_count": %d}]}`
	w := storedWorld(t)
	w.put("n.ipynb", fmt.Sprintf(text, "x=1", 1))
	w.do("n.ipynb >out; convert <n.ipynb >page")
	w.put("n.ipynb", fmt.Sprintf(text, "x=1", 2))
	w.want("a new execution count", "[out] up to date: \n[page] out of date", "convert")
	w.put("n.ipynb", fmt.Sprintf(text, "x=2", 2))
	w.want("new code", "[out] out of date", "n.ipynb; convert")
	w.do("accept n.ipynb; convert <n.ipynb >page")
	w.put("n.ipynb", fmt.Sprintf(text, "x=2", 3))
	w.want("accepted code", "[out] up to date", "convert")
}

// print runs a command whose standard output is appended to a file, together with a message that hides its text.
func (w *world) print(events, name string) {
	before := len(w.content[name])
	w.do(events)
	s := w.record.Steps()[len(w.record.Steps())-1]
	w.put(name, fmt.Sprint(w.content[name], "line ", w.clock, "\n"))
	s.PrintedTo = name
	s.PrintedAt = int64(before)
	s.Printed = history.Print{SHA256: "other", Size: 1, Ended: time.Now(), IsTable: true, End: int64(len(w.content[name]))}
}

func TestStandardOutput(t *testing.T) {
	w := storedWorld(t)
	fill := func() {
		w.print("row,1 <p1", "table.txt")
		w.print("row,2 <p2", "table.txt")
		w.do("plot <table.txt >fig.png")
	}
	w.do("edit p1; edit p2")
	fill()
	w.want("a new table", "[table.txt] up to date", "")
	w.do("edit p1")
	w.want("an edit", "[fig.png] out of date: table.txt has data from before p1 changed\n[table.txt] out of date", "plot")
	fill()
	w.want("more lines", "Make it again", "plot")
	w.do("rm table.txt")
	fill()
	w.want("the table was begun again", "[table.txt] up to date", "")
	w.do("edit p2; accept table.txt")
	w.want("--accept", "[fig.png] up to date", "")
}

func TestSweeps(t *testing.T) {
	w := storedWorld(t)
	w.do("edit calib/c.fits; row <calib/c.fits <raw/1/a.dat >scan/1/n")
	sweep := w.record.Steps()[0]
	sweep.Sweep = "scan"
	sweep.Options = []history.Option{{Name: "each", Value: "f=@raw/*/a.dat"}}
	night := sweep.Inputs.Files[w.path("raw/1/a.dat")]
	night.IsOfRow = true
	sweep.Inputs.Files[w.path("raw/1/a.dat")] = night
	const each = "--each 'f=@raw/*/a.dat' "

	w.do("edit raw/1/b.dat")
	w.want("a file that the pattern does not match", "up to date", "")
	w.do("edit raw/2/a.dat")
	w.want("a new match", "may be out of date: raw/2/a.dat is new", each+"--replace row")
	w.do("rm raw/2/a.dat; edit calib/d.fits")
	w.want("new data for all rows", "calib/d.fits is new", each+"--again row")
	w.do("rm calib/d.fits; rm raw/1/a.dat")
	w.want("a lost row", "the sweep has a row for the missing file raw/1/a.dat", "")
	w.do("ignore raw")
	w.want("--ignore", "up to date", "")
	sweep.OtherRows = map[string]bool{w.path("scan/1"): false}
	w.want("a row of an earlier version", "did not include these outdated rows: scan/1", "")
}

func TestKeptRowsHaveNotSeenNewData(t *testing.T) {
	w := newWorld(t)
	w.do("scan <d/a.dat >row1; edit d/b.dat; scan <d/a.dat >row1 >row2")
	steps := w.record.Steps()
	steps[1].Inputs.Inherit(steps[0].Inputs)
	w.want("a sweep that keeps a row", "d/b.dat is new", "scan")
}

func TestWordInReleasedSteps(t *testing.T) {
	w := newWorld(t)
	w.do("f <raw >cache; f <cache <model <d/a.dat >out >dump >fig; edit raw; edit model; edit d/b.dat; edit fig; rm dump")
	s := w.record.Steps()[1]
	s.Inputs.Trusted = []string{w.path("cache")}
	s.Inputs.Ignored = []string{w.path("d/b.dat"), w.path("dump")}
	model := s.Inputs.Files[w.path("model")]
	model.Accepted.Content = w.contentOf("model")
	s.Inputs.Files[w.path("model")] = model
	fig := s.Outputs[w.path("fig")]
	fig.Accepted = w.contentOf("fig")
	s.Outputs[w.path("fig")] = fig
	w.record.Add(s)
	w.want("all was accepted or ignored", "[fig out] up to date", "")

	if err := os.Remove(w.path("model")); err != nil {
		t.Fatal(err)
	}
	w.want("a later change", "model is missing", "f")
}
