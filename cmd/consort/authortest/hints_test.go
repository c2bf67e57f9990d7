package authortest

import (
	"path/filepath"
	"testing"

	"consort/coordinator"
)

func TestHintsForAFirstCode(t *testing.T) {
	u := newWorld(t, func(c *coordinator.Config) { c.Auth.OwnSite = "local" }).alice
	code := folder(t, source("mine", "1", "software = [{ name = 'python' }]"),
		`echo "ModuleNotFoundError: No module named 'emcee'" >&2; exit 1`)
	t.Chdir(t.TempDir())

	u.want(1, "consort run fit.py", "job submit", write(t, "fit.py", ""))
	u.want(1, "consort definition publish --draft", "job submit -p x=1", code)
	u.want(0, "The site local will run this code", "definition publish", code)
	u.want(3, `[software."python"] and path`, "definition try", code, "-d", filepath.Join(t.TempDir(), "try"))
}
