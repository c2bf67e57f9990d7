package codeform

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/shared/definition"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// A parameter that can vary has these fields:
//
//	NAME.vary                           is set if it varies
//	NAME.how                            list or range
//	NAME.list                           its values: one text, or one field for each chosen option
//	NAME.first, .last, .count, .steps   its range; steps is lin or log

// varying is what the user has entered to vary a parameter.
type varying struct {
	On, IsRange, IsLog bool
	First, Last, Count string
	IsNumber           bool     // its list has blanks between the values, and it can have a range
	Options            []choice // of a parameter that has some
	lists              []string
}

// canVary reports whether the form offers to vary a parameter. The table of a sweep would show a secret.
func canVary(p *definition.Parameter) bool { return !p.Secret && !p.Multiplicity.Many() }

func isScalar(p *definition.Parameter) bool { return p.ArraySize == "" || p.ArraySize == "1" }

func readVarying(p *definition.Parameter, form *request.Form) *varying {
	take := func(field string) string { return strings.TrimSpace(last(form.TakeAll(p.Name + "." + field))) }
	v := &varying{
		On: take("vary") != "", IsRange: take("how") == "range", IsLog: take("steps") == "log",
		First: take("first"), Last: take("last"), Count: take("count"),
		lists: nonEmpty(form.TakeAll(p.Name + ".list")),
	}
	if len(p.Options) > 0 || p.Type == definition.Boolean && isScalar(p) {
		v.Options = choices(p, "boxes", v.lists)
	} else {
		v.IsNumber = p.Type.Numeric() && isScalar(p)
	}
	return v
}

// List returns the text of the list.
func (v *varying) List() string {
	if v.IsNumber {
		return strings.Join(v.lists, " ")
	}
	return strings.Join(v.lists, "\n")
}

// each returns the values of a parameter. Numbers with blanks between them are not split at commas, so that a decimal
// comma is not taken for two values.
func (v *varying) each(name string) userapi.Each {
	each := userapi.Each{Name: name}
	switch words := strings.Fields(v.List()); {
	case v.Options != nil:
		each.Values = v.lists
	case !v.IsNumber:
		each.Values = lines(v.List())
	case v.IsRange:
		steps := map[bool]string{false: "lin", true: "log"}[v.IsLog]
		each.Text = strings.Join([]string{steps, v.First, v.Last, v.Count}, ":")
	case len(words) == 1:
		each.Text = words[0]
	default:
		for _, word := range words {
			each.Values = append(each.Values, strings.TrimRight(word, ",;"))
		}
		each.Values = nonEmpty(each.Values)
	}
	return each
}

// problem returns what is wrong with the fields of a range, in the words of the form.
func (v *varying) problem() string {
	switch fields := []string{v.First, v.Last, v.Count}; {
	case !v.IsRange || !v.IsNumber:
		return ""
	case slices.Contains(fields, ""):
		return "a range needs its first value, its last value and the number of values"
	case strings.ContainsAny(strings.Join(fields, ""), ",:"):
		return "each field of a range takes one number; use a point as the decimal separator"
	}
	return ""
}

// summary returns the number of values and some of them, such as "200 values: 1.1, 1.2, 1.3 … 21".
func (v *varying) summary(p *definition.Parameter) string {
	const shown = 6
	each := v.each(p.Name)
	count, at := len(each.Values), func(i int) string { return each.Values[i] }
	if each.Text != "" { // the tally reports what is wrong, and counts the memory
		if list, err := sweep.ParseList(context.Background(), each.Text, true); err == nil {
			count, at = list.Len(), list.At
		}
	}
	if !v.On || v.problem() != "" || count == 0 {
		return ""
	}
	var first []string
	for i := range min(count, shown) {
		first = append(first, at(i))
	}
	text := strings.Join(first, ", ")
	if count > shown {
		text = strings.Join(first[:shown/2], ", ") + " … " + at(count-1)
	}
	text = cmp.Or(usertext.Shorten(text, 200), "empty")
	return strings.TrimSpace(fmt.Sprintf("%s: %s %s", page.Count(count, "value"), text, p.Unit))
}

// sweepsToChoose is of how many sweeps an input offers the results.
const sweepsToChoose = 30

// sweepResults returns the results of the user's newest sweeps that an input can use. chosen is always among them.
func (f *codeForm) sweepResults(in *definition.Input, chosen string) (all []choice) {
	newest, _ := f.Sweeps.List(f.ctx, f.user, 0, sweepsToChoose) // after an error, the other sources still work
	for _, s := range newest {
		code, err := f.Definitions.OfJob(s.Definition, s.DefinitionVersion)
		if err != nil || s.Owner != f.user.Owner() || s.Expired {
			continue
		}
		for _, out := range declaredOutputs(code) {
			if page.CanUse(f.code.Format, in, out) {
				reference := "sweep:" + s.Name + "/" + out.Id
				title := fmt.Sprintf("%s of %s: %s", out.Id, s.Name, page.SweepProgress(s))
				all = append(all, choice{reference, title, reference == chosen})
			}
		}
	}
	if chosen != "" && !slices.ContainsFunc(all, func(c choice) bool { return c.Chosen }) {
		all = append(all, choice{chosen, chosen, true})
	}
	return all
}

// varies reports whether each file of an input gets a job of its own.
func (answer *inputAnswer) varies(in *definition.Input) bool {
	references, uploads := answer.chosen(in)
	if isSplit(references) {
		return true
	}
	if in.Multiplicity.Many() {
		return answer.each
	}
	return answer.from == fromSweep || len(references)+len(uploads)+len(answer.unsentFiles()) > 1
}

// unsentFiles returns the names of the files that will count when they are sent.
func (answer *inputAnswer) unsentFiles() []string {
	if cmp.Or(answer.from, string(definition.FromUpload)) != string(definition.FromUpload) {
		return nil
	}
	return answer.unsent
}

func isSplit(values []string) bool {
	return len(values) == 1 && strings.HasPrefix(values[0], definition.EachScheme)
}
