package flagvalue

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// plainSwitch hides the method IsBoolFlag, for which pflag appends "[=true|false]" to the name of a flag.
type plainSwitch struct{ pflag.Value }

// ShowPlainSwitches makes the help of all commands below root list a switch by its name alone, as in "--quiet".
func ShowPlainSwitches(root *cobra.Command) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		cmd.InheritedFlags().VisitAll(makePlain)
		cmd.LocalFlags().VisitAll(makePlain)
		help(cmd, args)
	})
}

func makePlain(flag *pflag.Flag) {
	if flag.Value.Type() == "bool" {
		flag.Value = plainSwitch{flag.Value}
	}
}
