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
		got := strings.Join(slices.Sorted(maps.Keys(parseMakefile(c.text, "").needs(c.dir, []string{c.made}, nil))), " ")
		if got != c.want {
			t.Errorf("%s needs %q, want %q, according to:\n%s", c.made, got, c.want, c.text)
		}
	}
}

func TestEditsThatChangeRecipe(t *testing.T) {
	const text = "R = 1\nD = -DR=$(shell echo $(R))\nMPI = 1\nifdef MPI\nD += -DMPI\nendif\nO = a.o\n" +
		"m: $(O)\n\tcc $^ -o m\nRULE\nclean:\n\trm m\n"
	for _, rule := range []string{"a.o: a.c\n\tcc $(D) $<", "%.o: %.c\n\tcc $(D) $<", ".c.o:\n\tcc $(D) $<", "CFLAGS = $(D)"} {
		for _, c := range []struct {
			from, to  string
			isChanged bool
		}{
			{"R = 1", "R = 2", true},
			{"MPI = 1", "#MPI = 1", true},
			{"clean:", "D += -g\nclean:", true},
			{"clean:", "a.o: D += -g\nclean:", true},
			{"R = 1", "# radius\nR  = 1 # Mpc", false},
			{"O = a.o", "O = a.o b.o", false},
			{"clean:", "a.o: a.h\nclean:", false},
			{"clean:", "T = x\n.PHONY: test\ntest: m\n\t./m $(T)\nclean:", false},
			{"rm m", "rm -f m", false},
		} {
			old := strings.Replace(text, "RULE", rule, 1)
			before := Parse(".", map[string]string{"Makefile": old}).Recipe("a.o")
			after := Parse(".", map[string]string{"Makefile": strings.Replace(old, c.from, c.to, 1)}).Recipe("a.o")
			if (before != after) != c.isChanged {
				t.Errorf("%q with %q for %q: have %q and %q; want a change: %t", rule, c.to, c.from, before, after, c.isChanged)
			}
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

func TestVariablesOfOneLetter(t *testing.T) {
	recipe := func(settings string) string {
		return Parse(".", map[string]string{"Makefile": settings + "\nm$X.o: m.c\n\tcc $(OPT) $W -c m.c\n"}).Recipe("m.o")
	}
	for _, edit := range []string{"OPT = -DN=2", "W = -O3"} {
		if recipe("") == recipe(edit) {
			t.Errorf("the line %q leaves the recipe of m.o as it was, want a change", edit)
		}
	}
}
