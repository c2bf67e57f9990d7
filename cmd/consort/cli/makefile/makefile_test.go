package makefile

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestPrerequisitesInMakefiles(t *testing.T) {
	for _, c := range []struct{ text, dir, made, want string }{
		{"H = a.h \\\n b.h # c.h\nH += d.h\nH ?= e.h\nm: $(H)\n\tcc x: y\npaper.pdf: ms.tex m\n", ".", "m", "a.h b.h d.h"},
		{"S = a.f b.f\nO := ${S:.f=.o}\nm: $(O) | dir\n$(O): x.h\n", ".", "m", "a.o b.o dir x.h"},
		{"%.o: %.c ../x.h\nclean: notes\n", "src", "src/a.o", "x.h"},
		{"all: m paper.pdf\nm: CC = notes\nm: a ; cat notes\npaper.pdf: ms.tex\n", ".", "m", "a"},
		{"A = $(A) a\nm: $(wildcard *.tex) b\nb: m\nc: $(A)\n", ".", "m", "b m"},
	} {
		got := strings.Join(slices.Sorted(maps.Keys(parseMakefile(c.text).needs(c.dir, []string{c.made}, nil))), " ")
		if got != c.want {
			t.Errorf("%s needs %q, want %q, according to:\n%s", c.made, got, c.want, c.text)
		}
	}
}

func TestVariableOfFirstBranch(t *testing.T) {
	const text = "ifneq ($(OS), Windows_NT)\n\tEXT=o\nelse\n\tEXT=obj\nendif\n%.$(EXT): %.c all.h\n\tcc -c $<\n"
	needed := Parse(".", map[string]string{"Makefile": text}).Needs([]string{"a.o"}, nil)
	if !needed["all.h"] {
		t.Errorf("a.o needs %v, want all.h", needed)
	}
}
