package web

import (
	"html/template"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/jobs"
	"consort/shared/value"
)

// filters are the filters of the list that have a value, as in its address. They are those of the JSON API, and phase
// can also be the name of a tab. The address of a sorted list also has the sortNames.
type filters struct {
	url.Values
	order order
	// Mistakes says what is wrong with the text of some fields, by their names. The list leaves these filters out.
	Mistakes map[string]string
}

var sortNames = []string{"sort", "from"}

func readFilters(c *fiber.Ctx) (filters, error) {
	f := filters{Values: url.Values{}, Mistakes: map[string]string{}}
	pairs, err := request.Query(c)
	if err != nil {
		return f, err
	}
	pairs = slices.DeleteFunc(pairs, func(p request.Pair) bool { return p.Name == "have" }) // of live updates
	if err := pairs.CheckNames(slices.Concat(request.JobQueryNames, sortNames)...); err != nil {
		return f, err
	}
	for name, value := range pairs.All() {
		if value = strings.TrimSpace(value); value != "" {
			f.Add(strings.ToLower(name), value)
		}
	}
	if f.order, err = parseOrder(f.Get("sort")); err != nil {
		return f, err
	}
	for _, name := range typedFilters {
		if err := f.check(name); err != nil {
			f.Mistakes[name] = page.Sentence(httperror.Problems(err)[0].Why) + " The list ignores this filter."
		}
	}
	_, err = f.query()
	return f, err
}

// typedFilters are those in whose fields a user can make a mistake.
var typedFilters = []string{"search", "definition", "label", "param", "input", "after", "before"}

// check returns what is wrong with one filter.
func (f filters) check(name string) error {
	q, err := filters{Values: url.Values{name: f.Values[name]}}.query()
	switch {
	case err != nil && name == "param":
		return httperror.BadRequest("a value" + strings.TrimPrefix(httperror.Classify(err).Message, name))
	case err != nil && (name == "after" || name == "before"):
		return httperror.BadRequest("write a date such as 8 Jan, 8 Jan 14:30 or 2026-01-08, or an age such as 7d")
	case err != nil:
		return err
	}
	return q.CheckSize()
}

// query returns the query for this moment: a time can be given as an age.
func (f filters) query() (jobs.Query, error) {
	var pairs request.Pairs
	for name, values := range f.Values {
		if slices.Contains(sortNames, name) || f.Mistakes[name] != "" {
			continue
		}
		for _, value := range values {
			if t, isTime := page.ParseShownTime(value, time.Now()); isTime && (name == "after" || name == "before") {
				value = t.Format(time.RFC3339)
			}
			tab := slices.IndexFunc(phaseGroups, func(g phaseGroup) bool { return name == "phase" && g.name == value })
			if tab < 0 {
				pairs = append(pairs, request.Pair{Name: name, Value: value})
				continue
			}
			for _, phase := range phaseGroups[tab].phases {
				pairs = append(pairs, request.Pair{Name: name, Value: string(phase)})
			}
		}
	}
	return request.JobQuery(pairs)
}

// with returns the filters with another value; "" removes a filter.
func (f filters) with(name, value string) filters {
	changed := filters{maps.Clone(f.Values), f.order, f.Mistakes}
	if changed.Del(name); value != "" {
		changed.Set(name, value)
	}
	return changed
}

// at returns the filters for the first page from a cursor; "" begins with the newest job.
func (f filters) at(cursor string) filters { return f.with("cursor", cursor).with("from", "") }

// isSorted reports whether the list has another order than the newest job first.
func (f filters) isSorted() bool { return f.order.String() != newestFirst }

// address returns the query of a list with these filters: "?" and what is set.
func (f filters) address() string { return "?" + f.Encode() }

// narrowed reports whether the filters leave out jobs, besides those of other phases.
func (f filters) narrowed() bool { return len(f.at("").with("phase", "").with("sort", "").Values) > 0 }

// Shared reports whether the list has the jobs that others share with the user.
func (f filters) Shared() bool {
	shared, _ := value.ParseBoolean(f.Get("shared"))
	return shared
}

// Invalid returns the attributes of a field that has a mistake. name is one of typedFilters.
func (f filters) Invalid(name string) template.HTMLAttr {
	if f.Mistakes[name] == "" {
		return ""
	}
	return template.HTMLAttr(`aria-invalid="true" aria-describedby="` + name + `-error"`)
}

// HasMore reports whether one of the filters is set that the page hides at first.
func (f filters) HasMore() bool {
	return slices.ContainsFunc([]string{"label", "param", "input", "after", "before"}, f.Has)
}
