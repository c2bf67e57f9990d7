package reproduce

import "testing"

func TestSeedCircumstances(t *testing.T) {
	for seeds, want := range map[[2]string]int{
		{"7", "7"}: 0, {"7", "8"}: 1, {"", "7"}: 1, {"7", ""}: 1, {"", ""}: 1, {"random", "random"}: 1,
	} {
		if got := seedCircumstances(seeds[0], seeds[1]); len(got) != want {
			t.Errorf("the seeds %q: got %q, want %d lines", seeds, got, want)
		}
	}
}
