package installation

import (
	"errors"
	"io/fs"
	"strings"
	"time"

	"consort/shared/lazyregexp"
)

// Kind says where OPUS keeps a description.
type Kind int

// The kinds of descriptions.
const (
	Current   Kind = iota
	Earlier        // in saved/, or the copy of a job
	Unchecked      // in tmp/: an operator had to validate it
)

// Description is one state of a code.
type Description struct {
	Code    string
	Kind    Kind
	Path    string    // of the VOTable
	Date    time.Time // of an earlier one: it existed then
	VOTable []byte
	Script  []byte // nil: there is no file, so the script in the VOTable counts
	Err     error  // it could not be read
}

const votableEnding = "_vot.xml"

var savedName = lazyregexp.New(`^(.+)_v.*_(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(_DELETED)?(?:_vot\.xml|\.sh)$`)

// Descriptions returns the descriptions below jdl/.
func (in *Installation) Descriptions() ([]Description, error) {
	var all []Description
	savedScripts, err := in.List("jdl/scripts/saved")
	if err != nil {
		return nil, err
	}
	for kind, folder := range []string{Current: "", Earlier: "/saved", Unchecked: "/tmp"} {
		names, err := in.List("jdl/votable" + folder)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			code, ok := strings.CutSuffix(name, votableEnding)
			if !ok {
				continue
			}
			d, script := Description{Code: code, Kind: Kind(kind), Path: "jdl/votable" + folder + "/" + name}, code+".sh"
			if m := savedName.FindStringSubmatch(name); m != nil && d.Kind == Earlier {
				d.Code = m[1]
				d.Date, _ = in.parseTime(m[2])
				script = in.savedScript(d, savedScripts, script)
			}
			all = append(all, in.read(d, "jdl/scripts"+folder+"/"+script))
		}
	}
	return all, nil
}

// savedScript returns the name of the script that was saved with a VOTable. OPUS gives it the version of the next
// VOTable, and the time of its own file, which was written a moment later.
func (in *Installation) savedScript(d Description, names []string, otherwise string) string {
	nearest := time.Minute
	for _, name := range names {
		if m := savedName.FindStringSubmatch(name); m != nil && m[1] == d.Code {
			date, err := in.parseTime(m[2])
			if distance := date.Sub(d.Date).Abs(); err == nil && (distance < nearest || name == otherwise) {
				if name == otherwise {
					return name
				}
				nearest, otherwise = distance, name
			}
		}
	}
	return otherwise
}

// DescriptionOf returns the copy that a job got when it started. Its error is fs.ErrNotExist if there is none.
func (in *Installation) DescriptionOf(j *Job) Description {
	start := "jobdata/" + j.ID + "/" + j.Code
	return in.read(Description{Code: j.Code, Kind: Earlier, Path: start + votableEnding, Date: j.Created}, start+".sh")
}

func (in *Installation) read(d Description, script string) Description {
	if d.VOTable, d.Err = in.readFile(d.Path); d.Err != nil {
		return d
	}
	var err error
	if d.Script, err = in.readFile(script); !errors.Is(err, fs.ErrNotExist) {
		d.Err = err
	}
	return d
}
