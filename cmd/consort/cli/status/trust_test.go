package status

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestHarmlessChanges(t *testing.T) {
	const (
		chain     = "fit <model <a.fits >chain; plot <chain <style >fig; "
		build     = "make <m <k >mo >fo >exe; sim <exe >out; edit m; make <m <fo >mo >exe; sim <exe >out; "
		snapshots = "sim <p >x.10 >x.20 >x.30 >x.40 >x.50 >x.60 >z; plot <x.20 >fig; "
		cache     = "f <raw >cache >out; f <cache >out; "
		model     = "make <m.c >m.o >m.mod >exe; exe:1 <exe <par >out; "
		samples   = "gen <s >big >par; "
		own       = samples + "edit par; sim <big <par >out; "
		clean     = "gmake <m.o <m.mod <exe -m.o -m.mod -exe; "
	)
	for _, c := range []struct{ events, text, commands string }{
		{build + "edit notes", "[exe fo mo] up to date", ""},
		{build + "edit k", "[exe fo mo] out of date: k has changed", "make sim"},
		{build + "edit k; make", "[out] up to date", ""},
		{build + "edit k; make; make; edit k", "k has changed", "make sim"},
		{build + "edit k; make !fail", "k has changed", "make sim"},
		{build + "edit k; gmake", "k has changed", "make sim"},
		{build + "rm k; make", "[exe fo mo] up to date", ""},
		{build + "rm fo", "[exe mo] up to date", ""},
		{build + "make; rm fo", "[exe mo] up to date", ""},
		{"fit <k >tmp !fail; rm tmp; fit <k >c; edit k; make <k >c", "[c] up to date", ""},
		{build + "edit fo; make", "[fo] left over", ""},
		{"make <c >d >o; edit c; make <c <d >d >o", "[d o] up to date", ""},
		{"gen <p >k; make <m <k >mo >fo; edit m; make <m >mo; edit p", "[fo mo] out of date: needs k", "gen make"},
		{"make <m <k >mo >fo; f <fo >cache >out; f <cache >out; edit m; make <m >mo", "[out] up to date", ""},

		{model + "rm m.o; rm m.mod", "[exe] up to date", ""},
		{model + "rm m.o; edit m.c", "m.c has changed", "make exe:1"},
		{model + clean + "edit notes", "[out] up to date", ""},
		{model + "make; " + clean + "edit notes", "[out] up to date", ""},
		{model + clean + "edit m.c", "[out] out of date: needs exe", "make exe:1"},
		{model + clean + "edit par", "exe:1 needs the deleted exe", "make exe:1"},
		{model + "edit m.c; make; " + clean + "edit notes", "[out] out of date: needs exe", "make exe:1"},
		{model + "edit m.c; make; rm exe", "m.c has changed", "make exe:1"},
		{model + "edit m.c; make; rm exe; gmake <m.c >other", "m.c has changed", "make exe:1"},
		{model + "edit m.c; make; rm exe; accept m.c", "[out] up to date", ""},
		{model + "edit m.c; make; rm m.o", "m.c has changed", "make exe:1"},
		{"make <a.c <b.c >a.o >b.o >exe; sim <exe >out; edit b.c; edit a.c; make <a.c >a.o >exe; sim <exe >out; " +
			"rm a.o; rm b.o; rm exe", "b.c has changed", "make sim"},
		{"make <Makefile >exe; sim <exe >out; edit Makefile; make <Makefile; rm exe", "Makefile has changed", "make sim"},
		{"make <m <k >a >b; sim <b >out; edit m; make <m >a; rm b", "[out] up to date", ""},
		{model + "rm exe; edit par", "exe:1 needs the deleted exe", "make exe:1"},
		{"make <m.c >m.o >lib.a; rm m.o", "[lib.a] up to date", ""},
		{"make <m.c >m.o >lib.a; rm lib.a", "lib.a is missing", "make"},
		{"make <par >star.mod >fig; rm star.mod", "star.mod is missing", "make"},

		{samples + "sim <big >out; edit par", "par was edited\n[big] up to date: \n[out] up to date", "gen sim"},
		{own + "edit notes", "[big par] up to date: \n[out] up to date", ""},
		{own + "edit par", "[big par] up to date: \n[out] out of date: par has changed", "sim"},
		{own + "edit s", "commands overwrite your edits of these files, so copy them first: par", "gen sim"},
		{"old <k >par >x; " + own + "accept par; edit k", "commands overwrite your edits", "old gen sim"},
		{samples + "edit par; sim ?par >out", "par was edited", "gen sim"},

		{chain + "edit model; accept model", "[fig] up to date", ""},
		{chain + "edit model; accept model; edit model", "model has changed", "fit plot"},
		{chain + "edit model; edit style; accept model", "style has changed", "plot"},
		{chain + "edit chain; accept chain", "[fig] up to date", ""},
		{chain + "edit chain; accept chain; edit model", "overwrite your edits", "fit plot"},
		{build + "edit k; accept k", "[out] up to date", ""},
		{cache + "edit raw; accept raw", "[out] up to date", ""},
		{"f <code <raw >cache >out; f <code <cache >out; edit code", "may use them again: cache", ""},

		{snapshots + "rm x.40", "[x.10 x.20 x.30 x.50 x.60 z] up to date", ""},
		{snapshots + "rm x.10; rm x.20; rm x.30; rm x.40; rm x.50; rm x.60", "[fig] up to date", ""},
		{snapshots + "rm x.20; rm x.40; edit p", "[fig] out of date: needs x.20", "sim plot"},
		{snapshots + "rm z", "[z] out of date: z is missing\n[x.10 ", "sim plot"},
		{"sim >fig1 >fig2; tex <fig1 >pdf; rm fig2", "fig2 is missing\n[fig1] up to date: \n[pdf] up to date", "sim tex"},
		{"sim >fig >dump; rm dump; ignore dump", "[fig] up to date", ""},
		{"nb >fig >a.executed.ipynb; rm a.executed.ipynb", "[fig] up to date", ""},
		{chain + "sum <chain >s; rm chain; edit style", "[s] up to date", "fit plot sum"},

		{chain + "rm chain", "[fig] up to date", ""},
		{chain + "rm chain; edit model", "[fig] out of date: needs chain", "fit plot"},
		{chain + "rm chain; edit style", "plot needs the deleted chain", "fit plot"},
		{chain + "fit <model >chain; rm chain", "chain has changed", "fit plot"},
		{chain + "rm fig", "fig is missing", "plot"},
		{chain + "tex <fig <ms >pdf; rm chain; rm fig; edit ms", "ms has changed", "fit plot tex"},
		{cache + "rm cache", "[out] up to date", ""},
		{cache + "rm cache; edit raw", "before raw changed", "f"},

		{chain + "edit b.fits", "b.fits is new, and resembles the inputs of fit. Consort only guesses that this matters", ""},
	} {
		w := newWorld(t)
		w.do(c.events)
		r, lines := w.report()
		commands := strings.ReplaceAll(strings.Join(r.Commands, " "), "consort run ", "")
		if !strings.Contains(lines, c.text) || commands != c.commands {
			t.Errorf("%s\n%s\nand the commands %q; want %q and %q", c.events, lines, commands, c.text, c.commands)
		}
		if len(r.Commands) > 0 || len(r.Warnings) == 0 {
			w.wantUpdate(r, c.events)
		}
	}
}

func TestLastMakeIsNeverPruned(t *testing.T) {
	w := newWorld(t)
	w.do("make <k >exe; edit k; make; " + strings.Repeat("f >out; ", 120) + "edit notes")
	w.record.Prune(w.dir)
	w.want("[exe] up to date", "")
}

func TestMakeOfOlderClient(t *testing.T) {
	w := newWorld(t)
	w.do("make <m <k >mo >fo; edit m; make <m >mo")
	w.step(1).Inputs.Checked = nil
	w.want("[fo mo] up to date", "")
	w.do("edit k")
	w.want("k has changed", "consort run make")
}

func TestOnlyCodeChangesNotebook(t *testing.T) {
	w := newWorld(t)
	save := func(count, code, text string) {
		data := `{"nbformat": 4, "cells": [{"cell_type": "markdown", "source": "` + text + `"},
			{"cell_type": "code", "execution_count": ` + count + `, "source": "` + code + `"}]}`
		if err := os.WriteFile(filepath.Join(w.dir, "a.ipynb"), []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	save("1", "x = 1", "Fit")
	w.do("nb <a.ipynb >out")
	save("22", "x = 1", "The fit")
	w.want("[out] up to date", "")

	save("22", "x = 1 # slope", "The fit")
	w.want("a.ipynb has changed", "consort run nb")
	w.do("accept a.ipynb")
	save("23", "x = 1 # slope", "The fit")
	w.want("[out] up to date", "")
	save("23", "x = 2 # slope", "The fit")
	w.want("a.ipynb has changed", "consort run nb")
}

func TestEditThatMakeHasNotRead(t *testing.T) {
	const build = "make <Makefile <m <k >mo >ko >exe; edit m; "
	for events, isWarned := range map[string]bool{
		"make <Makefile":        true,
		"make; gmake <m >other": true,
		"make <Makefile; cat <m >copy; edit k; make <k <mo >ko >exe": true,
		"make; accept m; edit m; make":                               true,

		"edit notes":                            false,
		"make; accept m":                        false,
		"make; make <m <ko >mo >exe":            false,
		"make <m <ko >mo >exe; make":            false,
		"make <m >mo !fail; make <mo <ko >exe":  false,
		"make ?m ?k ?ko >mo >exe !blind":        false,
		"build <m <ko >mo >exe; make":           false,
		"edit mo; edit exe; make":               false,
		"edit Makefile; make <Makefile <m >exe": false,
	} {
		w := newWorld(t)
		w.do(build + events)
		if _, lines := w.report(); strings.Contains(lines, "built before your edit of m.") != isWarned {
			t.Errorf("%s\n%s\nwant a warning about m: %t", events, lines, isWarned)
		}
	}
}

func TestOwnVersionChangesNoResult(t *testing.T) {
	w := newWorld(t)
	save := func(version, numpy string) {
		data := "[project]\nversion = '" + version + "'\ndependencies = ['numpy==" + numpy + "']\n"
		if err := os.WriteFile(filepath.Join(w.dir, "pyproject.toml"), []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	save("0.1.0", "2")
	w.do("sim <pyproject.toml >out")
	save("0.1.10", "2")
	w.want("[out] up to date", "")
	save("0.1.10", "2.1")
	w.want("pyproject.toml has changed", "consort run sim")
}

func TestCommandWithUnknownOutputsMayOverwriteEdit(t *testing.T) {
	for first, isWarned := range map[string]bool{"make,gen": true, "other": false} {
		w := newWorld(t)
		w.do(first + " <k !detach; edit k; make,-s,gen >par; edit par; accept par")
		if _, lines := w.report(); strings.Contains(lines, "may overwrite your edits") != isWarned {
			t.Errorf("after %s:\n%s\nwant a warning about par: %t", first, lines, isWarned)
		}
	}
}

func TestMakeFinishesFailedBuild(t *testing.T) {
	for second, isFinished := range map[string]bool{
		"make,all": true, "make,-s,all": true, "make,-kj4,all": true, "make,-j,4,all": true,
		"make,-n,all": false, "make,other": false, "make,all,N=2": false,
	} {
		w := newWorld(t)
		w.do("make,all <Makefile <a.c >a !fail; edit Makefile; " + second + " <Makefile <b.c >b; sim <a >out")
		if r, lines := w.report(); r.UpToDate != isFinished {
			t.Errorf("after %s:\n%s\nwant everything up to date: %t", second, lines, isFinished)
		}
		w.do("edit a.c")
		if _, lines := w.report(); !strings.Contains(lines, "[out] out of date: needs a") {
			t.Errorf("after %s and an edit:\n%s\nwant out to be out of date", second, lines)
		}
	}
}

func TestCorrectedCommandIsNotOffered(t *testing.T) {
	w := newWorld(t)
	w.do("sim:typo >out >trace !fail")
	w.want("[out trace] failed", "consort run sim:typo")
	w.do("sim:right >out")
	w.want("--forget", "")
}

func TestMakeRepeatsForcedBuild(t *testing.T) {
	w := newWorld(t)
	w.do("make,-B <a <b >ao >bo >exe; edit a; make <a <bo >ao >exe")
	w.want("[ao bo exe] up to date", "")
}
