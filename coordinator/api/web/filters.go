package web

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/jobs"
	"consort/shared/value"
)

// filters are the filters of the list that have a value, as in its address. They are those of the JSON API, and phase
// can also be the name of a tab. The address of a sorted list also has the sortNames.
type filters struct {
	url.Values
	order order
}

var sortNames = []string{"sort", "from"}

func readFilters(c *fiber.Ctx) (filters, error) {
	f := filters{Values: url.Values{}}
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
	_, err = f.query()
	return f, err
}

// query returns the query for this moment: a time can be given as an age.
func (f filters) query() (jobs.Query, error) {
	var pairs request.Pairs
	for name, values := range f.Values {
		if slices.Contains(sortNames, name) {
			continue
		}
		for _, value := range values {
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
	changed := filters{maps.Clone(f.Values), f.order}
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

// HasMore reports whether one of the filters is set that the page hides at first.
func (f filters) HasMore() bool {
	return slices.ContainsFunc([]string{"label", "param", "input", "after", "before"}, f.Has)
}
