// Package flagvalue lets the flags of both programs read values as configuration files do.
package flagvalue

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"consort/shared/config"
	"consort/shared/value"
)

// Duration returns a flag that reads every spelling of config.ParseSeconds. It sets into to the default.
func Duration(into *time.Duration, fallback time.Duration) pflag.Value {
	*into = fallback
	return (*duration)(into)
}

type duration time.Duration

// Set implements pflag.Value.
func (d *duration) Set(text string) error {
	v, err := config.ParseSeconds(text)
	*d = duration(v)
	return err
}

func (d *duration) String() string { return config.Duration(*d).String() }

// Type implements pflag.Value.
func (*duration) Type() string { return "duration" }

// Whole returns a flag that reads every spelling of value.ParseWhole. It sets into to the default.
func Whole(into *int, fallback int) pflag.Value {
	*into = fallback
	return (*whole)(into)
}

type whole int

// Set implements pflag.Value.
func (w *whole) Set(text string) error {
	n, err := value.ParseWhole(text, strconv.IntSize)
	*w = whole(n)
	return err
}

func (w *whole) String() string { return strconv.Itoa(int(*w)) }

// Type implements pflag.Value.
func (*whole) Type() string { return "int" }

// ExpandHome is the PersistentPreRunE of a program. A shell does not expand "~" in --dir=~/out, so ExpandHome does it
// in each flag whose help calls its value a file, a directory or a folder.
func ExpandHome(cmd *cobra.Command, _ []string) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		name, _ := pflag.UnquoteUsage(f)
		isLocalPath := slices.Contains([]string{"file", "directory", "dir", "folder"}, strings.ToLower(name))
		if err != nil || !isLocalPath {
			return
		}
		list, isList := f.Value.(pflag.SliceValue)
		if !isList {
			err = f.Value.Set(config.ExpandHome(f.Value.String()))
			return
		}
		var paths []string
		for _, path := range list.GetSlice() {
			paths = append(paths, config.ExpandHome(path))
		}
		err = list.Replace(paths)
	})
	return err
}
