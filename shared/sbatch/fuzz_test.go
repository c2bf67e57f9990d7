package sbatch

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"consort/shared/testenv"
)

// FuzzParse: each option comes from an #SBATCH line, and means the same when it is passed on to sbatch.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		"#!/bin/sh\n#SBATCH -t 1-12:30 --mem=4G -N2 # why\n\n#SBATCH -J 'a b' -o %x-%04j.out\nsrun fit\n",
		"#SBATCH --excl\n", "#SBATCH --part gpu --exclusive=user --tasks-per-node 4\r\n", "#SBATCH --array=1-3",
		"#SBATCH -C \"a&b\" -J a\\ \\#b", "#SBATCH --extra=a=", "#SBATCH -J caf\xe9", "\ufeff#SBATCH -n 1",
		"date\n#SBATCH -n 1", "cat <<END\n#SBATCH -n 1\nEND\n", "#SBATCH --mem 999999999T -t 9999-9999999",
	} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, script string) {
		var h Header
		testenv.CheckAllocations(t, 1<<20+4000*len(script), func() { h, _ = Parse(script) })

		lines := strings.Split(script, "\n")
		for _, o := range h.Options {
			if !strings.HasPrefix(lines[o.Line-1], "#SBATCH") {
				t.Errorf("got %#v, want an option with its line", o)
			}
			if !utf8.ValidString(o.Value) {
				t.Errorf("got the value %q, want UTF-8, which a definition needs", o.Value)
			}

			again, err := Parse(Header{Options: []Option{o}}.Lines()[0])
			if want := []Option{{Name: o.Name, Value: o.Value, IsEmpty: o.IsEmpty, Line: 1}}; !slices.Equal(again.Options, want) {
				t.Errorf("the argument %q is read as %#v (%v), want %#v", o.String(), again, err, want)
			}

			if seconds, mib := Seconds(o.Value), MiB(o.Value); seconds < 0 || seconds%60 != 0 || mib < 0 {
				t.Errorf("%q is %d s or %d MiB, want whole minutes and no overflow", o.Value, seconds, mib)
			}
			if _, unknown := FileName(o.Value, "name", nil); !strings.Contains(o.Value, unknown) {
				t.Errorf("got the unknown part %q, want a part of %q", unknown, o.Value)
			}
		}
	})
}
