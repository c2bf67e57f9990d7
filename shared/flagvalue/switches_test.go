package flagvalue

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestShowPlainSwitches(t *testing.T) {
	for _, args := range [][]string{{"get", "--help"}, {"help", "get"}} {
		root := &cobra.Command{Use: "program"}
		root.PersistentFlags().BoolP("quiet", "q", false, "say less")
		get := &cobra.Command{Use: "get", Run: func(*cobra.Command, []string) {}}
		get.Flags().Bool("wait", true, "wait for the end")
		root.AddCommand(get)
		ShowPlainSwitches(root)

		var help strings.Builder
		root.SetOut(&help)
		root.SetArgs(args)
		if err := root.Execute(); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"--help   help for get\n", "--wait   wait for the end (default true)\n", "--quiet   say less\n"} {
			if !strings.Contains(help.String(), want) {
				t.Errorf("%v: got\n%s\nwant %q in it", args, &help, want)
			}
		}
	}
}
