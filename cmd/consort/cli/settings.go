package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"consort/shared/setting"
)

// addSettingFlags adds a flag for each setting of a job.
func addSettingFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	for _, s := range setting.All {
		if s.Many() {
			flags.StringArray(s.Flag, nil, s.Usage)
		} else {
			flags.String(s.Flag, "", s.Usage)
		}
		if s.Switch {
			flag := flags.Lookup(s.Flag)
			flag.Value, flag.NoOptDefVal = switchValue{flag.Value}, "true"
		}
		if s.Alias != "" {
			flags.Var(flags.Lookup(s.Flag).Value, s.Alias, "`text`; the UWS name for --"+s.Flag)
		}
	}
}

// switchValue is a text that the help shows as a switch. Unlike a bool, it is empty unless the flag is given.
type switchValue struct{ pflag.Value }

func (switchValue) Type() string { return "bool" }

// readSettingFlags reads the flags of addSettingFlags.
func readSettingFlags(cmd *cobra.Command) (setting.Values, error) {
	var v setting.Values
	for _, s := range setting.All {
		flag := cmd.Flags().Lookup(s.Flag).Value
		text := flag.String()
		if list, isList := flag.(interface{ GetSlice() []string }); isList {
			text = strings.Join(list.GetSlice(), " ")
		}
		if err := s.SetTyped(&v, text); err != nil {
			return v, usageError(cmd, "--%s: %v", s.Flag, err)
		}
	}
	return v, nil
}

// givenSettings returns the fields of the settings whose flags were given, also with an empty value.
func givenSettings(cmd *cobra.Command) []string {
	var fields []string
	for _, s := range setting.All {
		if cmd.Flags().Changed(s.Flag) || cmd.Flags().Changed(s.Alias) {
			fields = append(fields, s.Field)
		}
	}
	return fields
}
