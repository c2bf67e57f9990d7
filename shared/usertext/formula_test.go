package usertext

import "testing"

func TestFormulas(t *testing.T) {
	for text, want := range map[string]bool{
		"=1+1": true, " =A1": true, "@SUM(A1)": true, "\tx": true, "+1+1": true, "-x": true, "-Inf": true, "-0x1p2": true,
		"-1.5": false, "+2e-3": false, "a=1": false, "": false,
	} {
		if got := IsFormula(text); got != want {
			t.Errorf("%q is a formula: got %v, want %v", text, got, want)
		}
	}
}
