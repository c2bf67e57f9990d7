package definition

import (
	"fmt"
	"strings"
	"testing"
)

func TestPackagesTable(t *testing.T) {
	const code = "format = %d\nname = 'a'\nversion = '1'\ntitle = 'A'\nrun.command = ['true']\n" +
		"output = [{ name = 'out', main = true, file = 'out' }]\n%s"
	for table, want := range map[string]string{
		"[packages]": "needs conda", "packages = { image = 'a.sif', pip = ['b'] }": "other keys",
		"packages = { conda = ['a'], platforms = ['osx-64'] }":                    "supported: linux-64",
		"packages = { conda = ['a'], channels = ['https://example.org/t/tk/c'] }": "login",
	} {
		if _, err := Parse(MainFile, fmt.Appendf(nil, code, 2, table)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s gives %v, want an error with %q", table, err, want)
		}
	}
	d, err := Parse(MainFile, fmt.Appendf(nil, code, 1, "[packages.conda]\nnumpy = 'ignored by the first release'"))
	if err != nil || d.Packages != nil || len(d.Ignored) != 1 {
		t.Errorf("format 1 gives %+v (%v), want that it loads as it was published", d, err)
	}
}
