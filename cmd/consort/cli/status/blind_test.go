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
		{chain + "edit model; " + chain + "edit notes", "[chain] unknown: fig has changed", "fit plot"},
		{chain + "edit model; rm chain; rm fig; " + chain + "edit notes", "[chain] up to date: \n", ""},
		{"plot <trial >fig; fit >chain; plot <trial <chain >fig; fit >chain", "[fig] unknown: chain has changed", "plot fit"},
		{clean + "fit <clean >fit; clean <raw >clean", "[fit] unknown: clean has changed", "fit clean"},
		{state, "[out state] up to date: unless the script continues from old outputs, such as out", ""},
		{state + "; rm state; rm out; f <model >state >out", "[out state] up to date: \n", ""},
		{"fit:1 >fit; plot <fit >fig; fit:2 >fit", "[fig] unknown: fit has changed", "plot fit:2"},
		{"tool:init <raw >w; tool:cal <w >w; edit raw", "from the w that tool:init has written, run that", "tool:cal"},
		{"sum <raw/n1/a.dat >sum; edit raw/n2/a.dat", "raw/n2/a.dat is new", ""},
		{"a >red/a.txt; sum <red/a.txt >sum; b >red/b.txt", "red/b.txt is new", ""},
		{"edit n1/weather.dat; f <n1/flux.dat <n2/flux.dat >sum; edit n3/flux.dat", "n3/flux.dat is new", ""},
		{"f <data/a.txt <config/b.txt >sum; edit notes/c.txt", "[sum] up to date", ""},
		{"f:a =d/a.dat <d/b.dat >a; edit d/c.dat; f:c =d/c.dat <d/a.dat <d/b.dat >c", "d/c.dat is new", ""},
	} {
		w := newWorld(t)
		w.isBlind = true
		w.do(c.events)
		r, lines := w.report()
		commands := strings.ReplaceAll(strings.Join(r.Commands, " "), "consort run ", "")
		if !strings.Contains(lines, c.text) || commands != c.commands {
			t.Errorf("%s\n%s\nand the commands %q; want %q and %q", c.events, lines, commands, c.text, c.commands)
		}
	}
}
