package environment

import (
	_ "embed"
	"encoding/json"
	"path/filepath"
	"strings"

	"consort/agent/jobfile"
	"consort/shared/packages"
)

//go:embed build.py
var buildScript []byte

// buildFailed is the exit status of build.py for an archive that does not compile.
const buildFailed = 65

// lastBuild returns the part of an installation's log that is about the last archive.
func lastBuild(log string) string {
	return log[max(0, strings.LastIndex(log, "consort: building ")):]
}

// placeBuilds writes what install.sh needs to build the source archives, if there are any.
func (r *Request) placeBuilds(dir string) error {
	type build struct {
		Name  string `json:"name"`
		File  string `json:"file"`
		IsOwn bool   `json:"isOwn"`

		Variables map[string]string `json:"variables"`
	}
	var builds []build
	for _, p := range r.Environment.Archives() {
		builds = append(builds, build{
			Name: p.Name, File: p.File, IsOwn: p.Channel == packages.LocalChannel, Variables: p.BuildVariables(),
		})
	}
	if builds == nil {
		return nil
	}

	text, _ := json.Marshal(builds) // it has only plain values
	if err := jobfile.Write(dir, filepath.Join(dir, "tmp", "builds.json"), text, 0o400); err != nil {
		return err
	}
	if err := jobfile.Write(dir, filepath.Join(dir, "tmp", "build.py"), buildScript, 0o400); err != nil {
		return err
	}
	return r.writeCondaList(dir, "compilers.txt", packages.BuildConda)
}
