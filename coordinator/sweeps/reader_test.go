package sweeps

import (
	"fmt"
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func TestReadingEndsAfterManyProblems(t *testing.T) {
	d := &definition.Definition{Format: 2, Parameters: []definition.Parameter{{
		Name: "p", Type: definition.String, Multiplicity: definition.Multiplicity{Min: 1, Max: 1},
	}}}
	for i := range 300 {
		d.Parameters[0].Options = append(d.Parameters[0].Options, definition.Option{Value: fmt.Sprint("line", i)})
	}
	each := userapi.Each{Name: "p"}
	for i := range 20_000 {
		each.Values = append(each.Values, fmt.Sprint("z", i))
	}
	e := &expansion{reader: reader{definition: d}, plan: new(plan), varies: map[string]bool{}, rows: 1}
	testenv.CheckAllocations(t, 16<<20, func() {
		const want = "and at least 480 more problems"
		if err := e.readEach(t.Context(), each); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("got %.300v, want it to end with %q", err, want)
		}
	})
}
