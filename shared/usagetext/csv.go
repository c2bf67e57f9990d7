package usagetext

import (
	"encoding/csv"
	"io"
	"slices"
	"strconv"

	"consort/shared/userapi"
	"consort/shared/usertext"
)

// Names returns the names of a row in the order of by.
func Names(r *userapi.UsageRow, by []string) []string {
	all := map[string]string{"month": r.Month, "user": r.User, "group": r.Group, "code": r.Code, "site": r.Site}
	names := make([]string, len(by))
	for i, dimension := range by {
		names[i] = all[dimension]
	}
	return names
}

// WriteCSV writes the rows with all digits. A name that a spreadsheet would compute gets an apostrophe in front.
func WriteCSV(w io.Writer, sums *userapi.UsageSums) error {
	number := func(x *float64) string {
		if x == nil {
			return Unknown
		}
		return strconv.FormatFloat(*x, 'f', -1, 64)
	}
	lines := [][]string{slices.Concat(sums.By, []string{"jobs", "attempts", "core_hours", "gpu_hours", "cpu_hours",
		"used_share", "energy_kwh", "co2e_kg", "core_hours_without_energy", "failures", "users", "attempts_without_outcome"})}
	for _, r := range sums.Rows {
		line := Names(&r, sums.By)
		for i, name := range line {
			if usertext.IsFormula(name) {
				line[i] = "'" + name
			}
		}
		failures := Unknown
		if r.Failures != nil {
			failures = strconv.FormatInt(*r.Failures, 10)
		}
		lines = append(lines, append(line, strconv.FormatInt(r.Jobs, 10), strconv.FormatInt(r.Attempts, 10),
			number(&r.CoreHours), number(&r.GPUHours), number(&r.CPUHours), number(r.UsedShare), number(r.EnergyKWh),
			number(r.CO2eKg), number(&r.CoreHoursWithoutEnergy), failures, strconv.FormatInt(r.Users, 10),
			strconv.FormatInt(r.AttemptsWithoutOutcome, 10)))
	}
	return csv.NewWriter(w).WriteAll(lines)
}
