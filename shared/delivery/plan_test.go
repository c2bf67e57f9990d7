package delivery

import (
	"iter"
	"path"
	"slices"
	"strings"
	"testing"
)

// planCase has a content for each path of a unit in each tree; "" means that the tree lacks the path.
type planCase struct {
	paths                   []string
	received, result, local []string
	policy                  Policy
	isRoutine, isRepeat     bool
}

// allCases yields every combination of three contents for two paths. Each of the trees always has the fixed paths.
func allCases(fixed []string, varied ...string) iter.Seq[planCase] {
	contents := []string{"", "a", "b"}
	return func(yield func(planCase) bool) {
		for n := range 3 * 3 * 3 * 3 * 3 * 3 * 5 * 2 * 2 {
			pick := func(choices int) int {
				chosen := n % choices
				n /= choices
				return chosen
			}
			tree := func() []string {
				return append(slices.Repeat([]string{"m"}, len(fixed)), contents[pick(3)], contents[pick(3)])
			}
			c := planCase{slices.Concat(fixed, varied), tree(), tree(), tree(), Policy(pick(5)), pick(2) == 0, pick(2) == 0}
			if !yield(c) {
				return
			}
		}
	}
}

func (c planCase) plan() []Action {
	received, result, local := map[string]Given{}, Result{}, map[string]Local{}
	for i, p := range c.paths {
		received[p] = Given{SHA256: c.received[i], IsRoutine: c.isRoutine, IsRemovable: c.isRoutine && c.result[i] == ""}
		if c.result[i] != "" {
			result[p] = &File{Role: IsFile, SHA256: c.result[i], IsRepeat: c.isRepeat}
		}
		if c.local[i] != "" {
			local[p] = Local{SHA256: c.local[i]}
		}
		if dir := path.Dir(p); dir != "." {
			result[dir], local[dir] = &File{Role: IsDir}, Local{IsDir: true}
		}
	}
	return Plan(received, result, local, c.policy)
}

// after returns the local tree after a plan.
func (c planCase) after(plan []Action) []string {
	after := slices.Clone(c.local)
	for _, a := range plan {
		if !slices.Contains([]Outcome{Written, BackedUp, Superseded, Removed, MovedAway}, a.Outcome) {
			continue
		}
		for i, p := range c.paths {
			if slices.Contains(a.Missing, p) || a.Outcome != Written && slices.Contains(slices.Concat(a.Changed, a.Extra), p) {
				after[i] = c.result[i]
			}
		}
	}
	return after
}

// fault returns the first rule that the plan breaks, or "".
func (c planCase) fault(isOneUnit bool) string {
	plan := c.plan()
	after := c.after(plan)
	for i, p := range c.paths {
		var outcome Outcome
		for _, a := range plan {
			if slices.Contains(slices.Concat(a.outputs(), a.Extra, a.Kept), p) {
				outcome = a.Outcome
			}
		}

		isReplaced := c.local[i] != "" && after[i] != c.local[i]
		isAnnounced := slices.Contains([]Outcome{BesideEdited, BesideProtected, Refused}, outcome)
		switch {
		case isReplaced && (c.policy == Avoid || c.policy == Refuse) && outcome != Removed:
			return p + " is replaced against the policy"
		case isReplaced && (outcome == Superseded || outcome == Removed) && (!c.isRoutine || c.local[i] != c.received[i]):
			return "the user's " + p + " counts as a job's"
		case c.result[i] != "" && after[i] != c.result[i] && !isAnnounced && !c.isRepeat:
			return "the output " + p + " is dropped in silence"
		case c.policy == Own && after[i] != c.result[i] && !c.isRepeat:
			return p + " is not as in the result"
		}
	}

	if isOneUnit && !slices.Equal(after, c.local) && !slices.Equal(after, c.result) {
		return "two versions are mixed"
	}
	c.local = after
	if !slices.Equal(c.after(c.plan()), after) {
		return "a repetition changes files"
	}
	return ""
}

func TestPlanOnAllCombinations(t *testing.T) {
	for name, cases := range map[string]iter.Seq[planCase]{
		"files":    allCases(nil, "a", "d/b"),
		"store":    allCases([]string{"z/.zarray"}, "z/0", "z/1"),
		"table":    allCases([]string{"t/table.dat", "t/table.info"}, "t/table.f0", "t/table.f1"),
		"database": allCases(nil, "c", "c-wal"),
	} {
		for c := range cases {
			isOneUnit := name == "store" || name == "table" || name == "database" && c.result[0] != ""
			if fault := c.fault(isOneUnit); fault != "" {
				t.Fatalf("%s: %s in %+v, with the plan %+v", name, fault, c, c.plan())
			}
		}
	}
}

func TestUnits(t *testing.T) {
	units := FindUnits(strings.Fields(`zarr.json ../.zgroup g/.zgroup g/a/.zarray t/table.dat t/table.info n/table.dat
		c.db c.db-wal field-journal g/c g/c-wal`))
	for p, want := range map[string]Unit{
		"zarr.json": {"zarr.json", Single}, "../a": {"../a", Single}, "g/a/0": {"g", Store}, "g": {"g", Store},
		"t/SUB/f": {"t", Table}, "n/table.dat": {"n/table.dat", Single}, "c.db-shm": {"c.db", Database},
		"field-journal": {"field-journal", Single}, "g/c-wal": {"g", Store},
	} {
		if got := units.Of(p); got != want {
			t.Errorf("%s is in %v, want %v", p, got, want)
		}
	}
}
