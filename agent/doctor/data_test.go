package doctor

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent"
)

func policyWithData(t *testing.T, folder string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policy.toml")
	text := fmt.Appendf(nil, "format = 1\n[[data]]\nurl = 'https://a.org/'\npath = %q\n", folder)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestDataFolders(t *testing.T) {
	full := filepath.Dir(policyWithData(t, "/"))
	for folder, want := range map[string]string{
		full: "https://a.org/ is in " + full, t.TempDir(): "is empty", full + "/none": "no such file", "/": "overlaps",
	} {
		r := examine(t, queue{}, "data", "^policy = .*", fmt.Sprintf("policy = %q", policyWithData(t, folder)))
		if r.OK != (folder == full) || !strings.Contains(r.Detail+r.Problem, want) {
			t.Errorf("%s: %+v", folder, r)
		}
	}
}

func TestDataOnNodes(t *testing.T) {
	folder := t.TempDir()
	site := agent.Config{Policy: policyWithData(t, folder), Batch: agent.Batch{System: "slurm"}}
	argv := trialCommand(site)
	for _, lacks := range []bool{false, true} {
		output, err := exec.Command(argv[0], argv[1:]...).Output()
		got := fmt.Sprint(readTrial(site, string(output), false))
		if err != nil || strings.Contains(got, "the compute node does not have") != lacks {
			t.Errorf("lacks %v: %s, %v", lacks, got, err)
		}
		os.Remove(folder)
	}
}

func TestRestrictedFolders(t *testing.T) {
	parent := t.TempDir()
	child := filepath.Join(parent, "child")
	if err := os.Mkdir(child, 0o700); err != nil {
		t.Fatal(err)
	}
	const table = "[[data]]\nurl = 'https://%s.org/'\npath = %q\n%s\n"
	text := "format = 1\n" + fmt.Sprintf(table, "a", parent, "definitions = ['cutout']") +
		fmt.Sprintf(table, "b", child, "") + fmt.Sprintf(table, "c", child, "definitions = ['detect']")
	site := agent.Config{Policy: policyWithData(t, parent), State: t.TempDir(), Work: t.TempDir()}
	if err := os.WriteFile(site.Policy, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	got := fmt.Sprint(checkData(site))
	for _, want := range []string{
		"only for cutout; so all rules demand the sandbox", "cutout does not get " + parent + ", because no rule names",
		child + " is not open to all codes", "detect does not get " + child + ", because another",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in %s", want, got)
		}
	}
}
