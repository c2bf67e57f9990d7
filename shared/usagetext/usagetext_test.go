package usagetext

import (
	"strings"
	"testing"

	"consort/shared/userapi"
)

func TestEstimatesHaveTwoDigits(t *testing.T) {
	for kWh, want := range map[float64]string{
		0: "0 Wh", 0.0000123: "0.012 Wh", 0.456: "460 Wh", 1.04: "1 kWh", 678: "680 kWh", 67_890: "68 MWh",
	} {
		if got := Energy(&userapi.Use{EnergyKWh: &kWh}); got != want {
			t.Errorf("%v kWh: got %q, want %q", kWh, got, want)
		}
	}
}

func TestNamesStayTextInCSV(t *testing.T) {
	var out strings.Builder
	err := WriteCSV(&out, &userapi.UsageSums{By: []string{"user"}, Rows: []userapi.UsageRow{{User: "=SUM(1,2)"}}})
	if want := "\n\"'=SUM(1,2)\",0,"; err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("got %q, %v; want %q in it", out.String(), err, want)
	}
}
