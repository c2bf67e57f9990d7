package opus

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"consort/shared/definition"
)

// ConvertFile is Convert for a file. If that is in the folders of OPUS, the code gets the name and the script that it
// has there. inputPrefix is for ParseInputPrefix, or empty if the place of the file decides.
func ConvertFile(file, inputPrefix string) (*Code, error) {
	description, err := readStart(file, MaxDescription+1)
	if err != nil {
		return nil, err
	}
	o, err := optionsAt(file)
	if err != nil {
		return nil, err
	}
	if inputPrefix != "" {
		if o.InputPrefix, err = ParseInputPrefix(inputPrefix); err != nil {
			return nil, err
		}
	}
	code, err := Convert(description, o)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if inputPrefix == "" && code.Bundle != nil && code.Bundle.Definition.InputPrefix() != "" {
		code.Report.add("%s, because jdl/history shows that this is OPUS 1.0; --input-prefix chooses other names",
			DescribeInputPrefix(o.InputPrefix))
	}
	return code, nil
}

// optionsAt returns what the place of a description says: votable/NAME_vot.xml belongs to scripts/NAME.sh. Both can be
// in a folder such as saved.
func optionsAt(file string) (o Options, err error) {
	if file, err = filepath.Abs(file); err != nil {
		return o, err
	}
	name, isNamed := strings.CutSuffix(filepath.Base(file), "_vot.xml")
	folder, below := filepath.Dir(file), ""
	if filepath.Base(folder) != "votable" {
		folder, below = filepath.Dir(folder), filepath.Base(folder)
	}
	if !isNamed || filepath.Base(folder) != "votable" {
		return o, nil
	}
	if below == "" {
		o.OldName = name
	}
	if _, err := os.Stat(filepath.Join(filepath.Dir(folder), "history")); err == nil {
		o.InputPrefix = definition.PrefixID
	}
	script := filepath.Join(filepath.Dir(folder), "scripts", below, name+".sh")
	switch o.Script, err = readStart(script, maxImported+1); {
	case errors.Is(err, fs.ErrNotExist):
		return o, nil
	case len(o.Script) > maxImported:
		return o, fmt.Errorf("%s is larger than %d MiB", script, maxImported>>20)
	}
	return o, err
}

func readStart(file string, most int64) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, most))
}
