package makefile

import (
	"slices"
	"strings"
	"testing"
)

func TestFilesThatAnEditLeavesUntouched(t *testing.T) {
	const two = "a: a.o c.o\n\tcc -o a $^\nb: b.o c.o\n\tcc -o b $^\n"
	for _, c := range []struct{ text, edited, built, want string }{
		{two, "a.c", "a a.o b b.o c.o", "b b.o c.o"},
		{two, "c.c", "a a.o b b.o c.o", "a.o b.o"},
		{two, "a.h a.c", "a a.o b b.o c.o", "b b.o c.o"},
		{two, "a.c", "a a.o b b.o c.o notes.txt", "b b.o c.o"},
		{"all: a b\n", "a.c", "a b", "b"},
		{"x.pdf: x.py\n\tpython x.py\ny.pdf: y.py\n\tpython y.py\n", "x.py", "x.pdf y.pdf", "y.pdf"},

		{two, "a.h", "a a.o b b.o c.o", ""},
		{two, "a.h a.c other.c", "a a.o b b.o c.o", ""},
		{two + "a: Makefile\n", "Makefile", "a b", ""},
		{"a: a.c\nb: b.c $(wildcard a.*)\n", "a.c", "a b", ""},
		{"a: a.c\nb: b.c\n\tcc -o b b.c a.c\n", "a.c", "a b", ""},
		{"a: a.c\nb: b.c\n\tcc -o b *.c\n", "a.c", "a b", ""},
		{"a: a.c\ny.pdf: y.py\n\t./a >y.pdf\n", "a.c", "a y.pdf", ""},
		{"liba.a: a.o\nb: b.c\n\tcc -o b b.c -la\n", "a.c", "a.o liba.a b", ""},
		{"a: a.c\nb: b.c\n$(basename b.c): a.c\n", "a.c", "a b", ""},
		{"a: a.c\nb: b.c\n$(eval $(RULE))\n", "a.c", "a b", ""},
	} {
		f := Files{Texts: map[string]string{"/p/Makefile": c.text}, Known: map[string]bool{}}
		for name := range strings.FieldsSeq("a.c b.c c.c " + c.built) {
			f.Known["/p/"+name] = true
		}
		for name := range strings.FieldsSeq(c.built) {
			f.Built = append(f.Built, "/p/"+name)
		}
		sources := strings.Fields("/p/" + strings.ReplaceAll(c.edited, " ", " /p/"))

		var got []string
		for file, isUntouched := range f.Untouched("/p", sources[0], sources[1:]) {
			if isUntouched {
				got = append(got, strings.TrimPrefix(file, "/p/"))
			}
		}
		slices.Sort(got)
		if strings.Join(got, " ") != c.want {
			t.Errorf("after an edit of %s, %q are untouched, want %q, according to:\n%s", c.edited, got, c.want, c.text)
		}
	}
}
