package cli

import "testing"

func TestOnlyOwnPackagesAreAnOmissionForReaders(t *testing.T) {
	for text, want := range map[string]bool{
		"packages, which readers download from their channels (add with --packages): numpy": true,
		"packages that were built on your machine (add with --with or --packages): mine":    false,
	} {
		if got := routineOmission.MatchString(text); got != want {
			t.Errorf("%q is shown only with --check: %t, want %t", text, got, want)
		}
	}
}
