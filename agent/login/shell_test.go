package login

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestShell(t *testing.T) {
	others := []string{"BASH_FUNC_module%%=() { :\n}", "a.b=1"}
	content, err := Capture(t.Context(), append(others, "DISPLAY=:1", "ODD=a\n\xff=", "CONSORT_TOKEN=t", "SBATCH_WAIT=1", "SLURM_CONF=/other"))
	if err != nil {
		t.Fatal(err)
	}
	e, err := ParseShell(content)
	if err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff(map[string]string{"DISPLAY": ":1", "ODD": "a\n\xff="}, e.Variables); diff != "" {
		t.Errorf("the variables (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(others, e.FunctionVariables); diff != "" {
		t.Errorf("the functions and odd names (-want +got):\n%s", diff)
	}

	for _, damaged := range []string{"", shellFormat + "\x00", string(content[:len(content)-1]), "x" + string(content)} {
		if _, err := ParseShell([]byte(damaged)); err == nil {
			t.Errorf("%q is accepted, want an error", damaged)
		}
	}
}
