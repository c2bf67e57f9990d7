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

// build is what build.py must know about a source archive.
type build struct {
	Name  string `json:"name"`
	File  string `json:"file"`
	Layer string `json:"layer"`
	IsOwn bool   `json:"isOwn"`

	Variables map[string]string `json:"variables"`
}

// placeBuilds writes what install.sh needs to build the source archives among some layers, if there are any.
func (r *Request) placeBuilds(dir string, layers []wheelLayer) error {
	var builds []build
	for _, l := range layers {
		if l.Kind == packages.Archive {
			builds = append(builds, build{
				Name: l.Name, File: l.File, Layer: l.layer, IsOwn: l.Channel == packages.LocalChannel,
				Variables: l.BuildVariables(),
			})
		}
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
