package sweeps

import (
	"fmt"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

// pair joins the axes of files and of rows of other sweeps into the first of them.
func (e *expansion) pair() {
	paired := slices.DeleteFunc(slices.Clone(e.axes), func(a *axis) bool { return !a.isPaired })
	if len(paired) == 0 || len(paired) == 1 && len(paired[0].columns) == 1 {
		e.add("", "", "pairing needs two inputs that vary by files, or by the rows of sweeps; for values that belong "+
			"together, use a table of rows")
		return
	}
	for _, a := range paired {
		for i := range a.choices {
			a.choices[i].tag = a.tag(i, nil)
		}
		a.fileTags = nil
	}

	first := paired[0]
	for _, other := range paired[1:] {
		partners := make([]int, len(first.choices))
		if !e.split.IsPending { // else the names are not known yet, and only the first row counts
			partners = e.findPartners(first, other)
		}
		for i, partner := range partners {
			first.choices[i].cells += other.choices[partner].cells
		}
		first.columns = append(first.columns, other.columns...)
	}
	e.axes = slices.DeleteFunc(e.axes, func(a *axis) bool { return a.isPaired && a != first })
}

// findPartners returns for each choice of a the choice of b with its name. The names can also differ by words that all
// of one side have: m31_sci and m31_mask.
func (e *expansion) findPartners(a, b *axis) []int {
	if !e.take(200 * (len(a.choices) + len(b.choices))) {
		return nil
	}
	partners, lone := match(a, b, a.names(), b.names())
	if len(lone) == len(a.choices)+len(b.choices) {
		ofA, ofB := withoutCommonWords(a.names()), withoutCommonWords(b.names())
		if len(ofA) == 1 || len(ofB) == 1 {
			ofA, ofB = withoutLastWord(a.names()), withoutLastWord(b.names())
		}
		if partners, lone = match(a, b, ofA, ofB); lone == nil {
			e.note(fmt.Sprintf("%s and %s are paired by the part of their names that varies, such as %s with %s",
				a.columns[0], b.columns[0], a.choices[0].tag, b.choices[partners[0]].tag))
		}
	}
	for _, p := range lone[:min(len(lone), enoughProblems)] {
		e.addProblem(p)
	}
	return partners
}

func (a *axis) names() (names []string) {
	for _, c := range a.choices {
		names = append(names, safeTag(c.tag)) // the row "M 31" belongs to the file "M 31.fits"
	}
	return names
}

// match returns the partners of the choices of a, and a problem for each choice of both axes that has none.
func match(a, b *axis, namesOfA, namesOfB []string) (partners []int, lone []definition.Problem) {
	places, isTaken := make(map[string]int, len(namesOfB)), make([]bool, len(namesOfB))
	for i, name := range namesOfB {
		places[name] = i
	}
	add := func(of, other *axis, i int) {
		lone = append(lone, definition.Problem{
			Name: of.columns[0], Value: of.choices[i].tag, Why: "has no partner with a matching name in " +
				other.columns[0],
		})
	}
	for i, name := range namesOfA {
		partner, found := places[name]
		if partners = append(partners, partner); !found || isTaken[partner] {
			add(a, b, i)
		} else {
			isTaken[partner] = true
		}
	}
	for i := range namesOfB {
		if !isTaken[i] {
			add(b, a, i)
		}
	}
	return partners, lone
}

// withoutCommonWords removes the words with which all names begin and end. A single name has none.
func withoutCommonWords(names []string) []string {
	if len(names) < 2 {
		return names
	}
	words := make([][]string, len(names))
	for i, name := range names {
		words[i] = word.FindAllString(name, -1)
	}
	for range 2 {
		differs := func(of []string) bool { // a number names an object, as in m31_g and m33_g
			return len(of) < 2 || of[0] != words[0][0] || strings.ContainsAny(of[0], "0123456789")
		}
		for !slices.ContainsFunc(words, differs) {
			for i := range words {
				words[i] = words[i][1:]
			}
		}
		for _, of := range words {
			slices.Reverse(of)
		}
	}
	for i := range names {
		names[i] = strings.Join(words[i], "")
	}
	return names
}

var word = lazyregexp.New(`\pL+|\d+|.`)

// withoutLastWord removes endings such as "_sci", for a side whose only name does not show what varies.
func withoutLastWord(names []string) []string {
	for i, name := range names {
		names[i] = lastWord.ReplaceAllString(name, "")
	}
	return names
}

var lastWord = lazyregexp.New(`[-_.]\pL{3,}$`) // a band such as "_g" is a part of the name
