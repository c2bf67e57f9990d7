package opus

import (
	"fmt"

	"consort/shared/definition"
)

// InputPrefixUsage describes the option of the commands that import codes.
const InputPrefixUsage = "`prefix` of the input files that scripts get: id (OPUS 1.0.1), input (0.6 and 1.0.0) or none (0.5)"

// ParseInputPrefix returns the Options.InputPrefix for the value of that option.
func ParseInputPrefix(text string) (string, error) {
	switch text {
	case definition.PrefixID, definition.PrefixInput:
		return text, nil
	case "none":
		return "", nil
	}
	return "", fmt.Errorf("--input-prefix is %q; expected id, input or none", text)
}

// DescribeInputPrefix says with an example what a value of Options.InputPrefix does.
func DescribeInputPrefix(prefix string) string {
	starts := map[string]string{definition.PrefixID: "2e24df_", definition.PrefixInput: "input_"}
	return "scripts get an input file a.txt as " + starts[prefix] + "a.txt"
}
