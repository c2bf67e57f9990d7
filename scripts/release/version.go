package main

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

// version names a state of the source.
type version struct {
	program string    // what the programs print
	pkg     string    // in the names of files; dpkg and rpm sort it in the order of the commits
	time    time.Time // of the commit
}

var (
	taggedVersion = regexp.MustCompile(`^v(\d+\.\d+\.\d+)(?:-([a-z]+\.?\d*))?(?:-(\d+)-(g[0-9a-f]+))?$`)
	commitVersion = regexp.MustCompile(`^[0-9a-f]{12,}$`)
)

func readVersion() (version, error) {
	out, err := output(exec.Command("scripts/version"))
	if err != nil {
		return version{}, err
	}
	return parseVersion(string(out))
}

// parseVersion reads the output of scripts/version.
func parseVersion(line string) (version, error) {
	var v version
	var seconds int64
	if _, err := fmt.Sscan(line, &v.program, &seconds); err != nil || seconds == 0 {
		return v, errors.New(`the source has no version; use a clone, or an archive made by "git archive"`)
	}
	v.time = time.Unix(seconds, 0).UTC()

	name, dirty := strings.CutSuffix(v.program, "-dirty")
	m := taggedVersion.FindStringSubmatch(name)
	switch {
	case commitVersion.MatchString(name):
		v.pkg = "0.0." + v.time.Format("20060102150405") + "+g" + name
	case m == nil:
		return v, fmt.Errorf("version %s: a tag must look like v1.2.0 or v1.2.0-rc1", name)
	default:
		v.pkg = m[1]
		if m[2] != "" {
			v.pkg += "~" + m[2] // sorts before the version itself
		}
		if m[3] != "" {
			v.pkg += "+" + m[3] + "." + m[4]
		}
	}
	if dirty {
		v.pkg += "+dirty"
	}
	return v, nil
}
