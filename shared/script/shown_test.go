package script

import (
	"slices"
	"testing"

	"consort/shared/ids"
)

func TestShownName(t *testing.T) {
	for _, c := range []struct{ name, command, want string }{
		{"fit", "python -u scripts/fit.py fit.txt", "fit.py"},
		{"fit", "", "fit"},
		{"fit", "tool --fit fit.sh", "fit.sh"},
		{"my-fit", "'My Fit.py' 3", "My Fit.py"},
		{"script", "mpirun -n 4 星.py", "星.py"},
		{"re-fit", "./fit.py", "fit.py"},
		{"re-periodogram", "", "re-periodogram"},
	} {
		if got := ShownName(ids.ScriptName("ada", c.name), c.command); got != c.want {
			t.Errorf("%s with %q: got %q, want %q", c.name, c.command, got, c.want)
		}
	}
}

func TestReproductionHasItsOwnName(t *testing.T) {
	for _, file := range []string{"fit.py", "2fit.py", "re-fit.py"} {
		if own := ListedName(ids.ScriptName("ada", Name(file)), file); own != file {
			t.Errorf("got %q, want %q", own, file)
		}

		name := ReproductionName(Name(file))
		listed := ListedName(ids.ScriptName("ada", name), file)
		if listed != "re-"+file || !slices.Contains(NamesFor(listed), name) {
			t.Errorf("got %q, want re-%s, which leads to %s", listed, file, name)
		}
		if IsMeant(listed, file, "1") || !IsMeant(listed, file, "") {
			t.Errorf("want %s to include %s only without a version", file, listed)
		}
	}
}

func TestFillCommand(t *testing.T) {
	values := map[string]string{"a": "1", "my_phase": "it's {a}", "hidden": ""}
	got := FillCommand(`fit.py '--a={a}' '{phase}' '{hidden}' '{a:03}'`, values)
	if want := `fit.py --a=1 'it'\''s {a}' '{hidden}' '{a:03}'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
