package allow

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"consort/agent/policy"
)

func TestAddDefinition(t *testing.T) {
	const (
		head  = "# our site\nformat = 1\n"
		table = "[software.sky]\nmodules = ['sky/2']\n"
		old   = "[software.sky]\npath = [\n  '/a', # old\n]\n# why\n[software.'sky'.environment]\nA = '''\n[b]\n'''\n"
		rest  = "\n# keep this\n[software.skyline] # and this\npath = ['/opt']\n"
	)
	for before, after := range map[string]string{
		head + rest:       head + rest + "\n" + table,
		head + old + rest: head + table + "# why\n" + rest,
		head + "[software]\nsky = { conda = '/a' }\nb.conda = '/b'": head + "[software]\nb.conda = '/b'\n\n" + table,
	} {
		path := filepath.Join(t.TempDir(), "policy.toml")
		if err := os.WriteFile(path, []byte(before), 0o600); err != nil {
			t.Fatal(err)
		}
		s := Software{Name: "sky", Table: policy.Software{Modules: []string{"sky/2"}}, Replace: true}
		err := s.Add(path)
		s.Replace, s.Table.Version = false, "3"
		if err := s.Add(path); !errors.Is(err, ErrExists) {
			t.Errorf("a second table without Replace: got %v, want ErrExists", err)
		}
		if got, _ := os.ReadFile(path); err != nil || string(got) != after {
			t.Errorf("%v: got\n%s\nwant\n%s", err, got, after)
		}
	}
}
