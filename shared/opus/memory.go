package opus

import (
	"fmt"
	"strings"

	"consort/shared/config"
	"consort/shared/lazyregexp"
)

var memoryPattern = lazyregexp.New(`^([0-9]+(?:\.[0-9]+)?) ?(?:([KMGT])I?B?)?$`)

// ParseMemory reads memory as OPUS gives it to Slurm: "1gb", "500mb", "4G". Units are powers of 1024. A number without
// a unit is in MiB.
func ParseMemory(text string) (config.Size, error) {
	m := memoryPattern.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text)))
	if m == nil {
		return 0, fmt.Errorf("%.60q is not an amount of memory, such as 1gb or 500mb", text)
	}
	if m[2] == "" {
		m[2] = "M"
	}
	return config.ParseSize(m[1] + " " + m[2] + "iB")
}
