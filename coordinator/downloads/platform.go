package downloads

import (
	"cmp"
	"strings"
)

// unames has what "uname -sm" prints on the platforms for which it is not "Linux" and Go's name of the processor.
var unames = map[string]string{
	"linux-amd64": "Linux x86_64", "linux-arm64": "Linux aarch64",
	"darwin-amd64": "Darwin x86_64", "darwin-arm64": "Darwin arm64",
}

// Uname returns what "uname -sm" prints on the platform of the program, or "" for Windows.
func (p Program) Uname() string {
	if isWindows(p.Platform) {
		return ""
	}
	return cmp.Or(unames[p.Platform], strings.Replace(p.Platform, "linux-", "Linux ", 1))
}

// FileName returns the name that the file of a program has on a platform.
func FileName(name, platform string) string {
	if isWindows(platform) {
		return name + ".exe"
	}
	return name
}

func isWindows(platform string) bool { return strings.HasPrefix(platform, "windows-") }

// Choice returns a command for a POSIX shell. It sets the variables platform and sum to those of the program that runs
// on the shell's machine, or fails with a message.
func Choice(name string, programs []Program) string {
	text := "case $(uname -sm) in\n"
	for _, p := range programs {
		if uname := p.Uname(); uname != "" {
			text += "  '" + uname + "') platform=" + p.Platform + " sum=" + p.SHA256 + " ;;\n"
		}
	}
	return text + `  *) echo "The server has no ` + name + ` for $(uname -sm)." >&2; false ;;` + "\nesac"
}
