package status

import (
	"strings"
	"testing"
)

func TestBlindSite(t *testing.T) {
	const (
		chain = "fit <model >chain; plot <chain >fig; "
		state = "f <model >state >out; edit model; f <state >state >out"
		clean = "fit <raw >fit; clean <raw >clean; fit <clean >fit; edit raw; "
	)
	for _, c := range []struct{ events, text, commands string }{
		{chain + "edit notes", "[fig] up to date", ""},
		{"fit <model >chain; fit <model >chain", "[chain] up to date", ""},
		{chain + "edit model", "[chain] unknown: model has changed", "fit plot"},
		{chain + "edit model; " + chain + "edit notes", "[chain] up to date: unless it read an old output such as fig, which has changed", ""},
		{chain + "edit model; rm chain; rm fig; " + chain + "edit notes", "[chain] up to date: \n", ""},
		{chain + chain + "rm fig", "[fig] out of date", "plot"},
		{"plot <trial >fig; fit >chain; plot <trial <chain >fig; fit >chain", "[fig] up to date: unless it read an old output such as chain", ""},
		{"plot <trial >fig; fit >chain; plot <trial =chain >fig; fit >chain", "[fig] unknown: the job has read the old chain", ""},
		{clean + "fit <clean >fit; clean <raw >clean", "[fit] up to date: unless it read an old output such as clean, which has changed", ""},
		{state, "[out state] up to date: unless it read an old output such as out, from before model changed", ""},
		{state + "; rm state; rm out; f <model >state >out", "[out state] up to date: \n", ""},
		{"fit:1 >fit; plot <fit >fig; fit:2 >fit", "[fig] unknown: fit has changed", "plot"},
		{"fit:1 >fit; plot <fit >fig; fit:2 >fit; plot <fit >fig", "[fig] up to date", ""},
		{"red:1 <n1 >a; sum <a >sum; red:2 <n2 >b; sum <a <b >sum; edit n2", "[sum] unknown", "red:2 sum"},
		{"edit n1/weather.dat; f <n1/flux.dat <n2/flux.dat >sum; edit n3/flux.dat", "n3/flux.dat is new", "f"},
		{"f <data/a.txt <config/b.txt >sum; edit notes/c.txt", "[sum] up to date", ""},
		{"f:a =d/a.dat <d/b.dat >a; edit d/c.dat; f:c =d/c.dat <d/a.dat <d/b.dat >c", "d/c.dat is new", "f:a f:c"},
	} {
		w := newWorld(t)
		w.isBlind = true
		w.do(c.events)
		r, lines := w.report()
		lines += strings.Join(r.Warnings, "\n")
		commands := strings.ReplaceAll(strings.Join(r.Commands, " "), "consort run ", "")
		if !strings.Contains(lines, c.text) || commands != c.commands {
			t.Errorf("%s\n%s\nand the commands %q; want %q and %q", c.events, lines, commands, c.text, c.commands)
		}
	}
}
