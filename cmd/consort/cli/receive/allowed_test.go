package receive_test

import (
	"fmt"
	"strings"
	"testing"

	"consort/cmd/consort/cli/receive"
)

func TestTarget(t *testing.T) {
	const here = "/no/project/scripts"
	for _, c := range []struct{ directory, dir, stored, local, why string }{
		{"", here, "m.zarr/.zarray", here + "/m.zarr/.zarray", ""},
		{"", here, ".git/.zarray", here + "/.git/.zarray", receive.WhyHidden},
		{"", here, ".zarray/x", here + "/.zarray/x", receive.WhyHidden},
		{"", here, ".consort-above/1/figures/a.png", "/no/project/figures/a.png", ""},
		{"", here, ".consort-above/1/.git/config", "/no/project/.git/config", receive.WhyHidden},
		{"", here, ".consort-above/1/Makefile", "/no/project/Makefile", receive.WhyCode},
		{"", here, ".consort-above/2/a", "/no/a", receive.WhyOutside},
		{"", here, ".consort-above/-1/a", here + "/.consort-above/-1/a", receive.WhyHidden},
		{"scripts", here, ".consort-above/1/a", "/no/a", receive.WhyOutside},
		{"", "/no/d", ".consort-above/1/a", "/no/d/outside/a", ""},
		{"scripts", "/no/d", "a", "/no/d/outside/a", ""},
		{"scripts", "/no/d", ".consort-above/1/a", "/no/d/outside/outside/a", ""},
	} {
		o := receive.Origin{Here: here, Results: c.dir, Directory: c.directory, ProjectLevels: 1}
		if local, why := o.Target(c.dir, c.stored); local != c.local || why != c.why {
			t.Errorf("got %s and %q, want %+v", local, why, c)
		}
	}
}

// TestFetchOptions checks that the command that a user is given delivers all withheld files.
func TestFetchOptions(t *testing.T) {
	few := []string{".rc", "../a[1.txt", "{a,b}.py", "../../r/.h/x", "sub/.rc", "../m.zarr/.zarray", "Makefile"}
	many := few
	for i := range 100 {
		many = append(many, fmt.Sprintf("../out/%d", i), fmt.Sprintf("../%d.png", i), fmt.Sprintf("../out/.%d", i))
	}
	for _, paths := range [][]string{few, many} {
		var withheld []receive.Withheld
		for _, p := range paths {
			withheld = append(withheld, receive.Withheld{Path: p})
		}
		options := receive.FetchOptions(withheld)
		o := receive.Origin{Here: "/no/a/b/c", Fetch: strings.Fields(strings.NewReplacer("--fetch", "", "'", "").Replace(options))}
		for _, p := range paths {
			if _, why := o.Target(o.Here, o.Stored(p)); why != "" || len(o.Fetch) > 10 {
				t.Fatalf("got %s, want a few patterns of which one matches %s", options, p)
			}
		}
	}
}
