package solve

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"gopkg.in/ini.v1"

	"consort/shared/config"
	"consort/shared/lazyregexp"
	"consort/shared/value"
)

// uv does not read the settings of pip, so this file turns those about indexes into options of uv.

var indexSettings = []string{"extra-index-url", "find-links", "index-url", "no-index", "trusted-host"}

// pipSetting is one of indexSettings.
type pipSetting struct{ name, text string }

// pipFiles returns the paths of pip's configuration. Later files override earlier ones.
func pipFiles() []string {
	own := os.Getenv("PIP_CONFIG_FILE")
	if own == os.DevNull {
		return nil
	}

	var ofMachine, ofUser []string
	switch runtime.GOOS {
	case "windows":
		ofMachine = []string{os.Getenv("ProgramData") + "/pip/pip.ini"}
		ofUser = []string{config.ExpandHome("~/pip/pip.ini"), os.Getenv("APPDATA") + "/pip/pip.ini"}
	case "darwin":
		const library = "/Library/Application Support/pip"
		dir := config.ExpandHome("~" + library)
		if !exists(dir) {
			dir = config.ExpandHome("~/.config/pip")
		}
		ofMachine = []string{library + "/pip.conf"}
		ofUser = []string{config.ExpandHome("~/.pip/pip.conf"), dir + "/pip.conf"}
	default:
		for _, dir := range filepath.SplitList(cmp.Or(os.Getenv("XDG_CONFIG_DIRS"), "/etc/xdg")) {
			ofMachine = append(ofMachine, dir+"/pip/pip.conf")
		}
		ofMachine = append(ofMachine, "/etc/pip.conf")
		dir := cmp.Or(os.Getenv("XDG_CONFIG_HOME"), config.ExpandHome("~/.config"))
		ofUser = []string{config.ExpandHome("~/.pip/pip.conf"), dir + "/pip/pip.conf"}
	}

	if exists(own) {
		return append(ofMachine, own)
	}
	return append(ofMachine, ofUser...)
}

// commentLine may also stand between the lines of a value.
var commentLine = lazyregexp.New(`(?m)^[ \t]*[#;].*\n`)

// readPipSettings returns pip's variables first, and then the sections [install] and [global] of its files.
func readPipSettings() (settings []pipSetting, _ error) {
	inFiles := map[[2]string]string{} // by section and name
	for _, path := range pipFiles() {
		text, err := readLimited(path)
		if err != nil {
			continue // as in pip; most do not exist
		}
		options := ini.LoadOptions{AllowPythonMultilineValues: true, IgnoreInlineComment: true, InsensitiveKeys: true}
		file, err := ini.LoadSources(options, commentLine.ReplaceAllLiteral(text, nil))
		if err != nil {
			return nil, fmt.Errorf("%s is not a valid configuration file of pip; check it with: pip config list", path)
		}
		for _, section := range file.Sections() {
			for _, key := range section.Keys() {
				name := strings.TrimPrefix(strings.ReplaceAll(key.Name(), "_", "-"), "--")
				inFiles[[2]string{section.Name(), name}] = key.Value()
			}
		}
	}

	for _, name := range indexSettings {
		variable := "PIP_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		settings = append(settings, pipSetting{name, os.Getenv(variable)})
	}
	for _, section := range []string{"install", "global"} {
		for _, name := range indexSettings {
			settings = append(settings, pipSetting{name, inFiles[[2]string{section, name}]})
		}
	}
	return settings, nil
}

var variable = lazyregexp.New(`\$\{\w+\}`)

// indexOptions joins the options of a list with the settings of pip. The list overrides them.
func indexOptions(settings []pipSetting, ofList []string) (options []string) {
	isSet := func(name string) bool {
		return slices.ContainsFunc(options, func(o string) bool { return o == name || strings.HasPrefix(o, name+"=") })
	}
	for _, option := range ofList {
		if option = variable.ReplaceAllStringFunc(option, os.ExpandEnv); !isSet(option) {
			options = append(options, option)
		}
	}
	for _, setting := range settings {
		switch name := "--" + setting.name; {
		case name == "--index-url" && (isSet(name) || os.Getenv("UV_DEFAULT_INDEX")+os.Getenv("UV_INDEX_URL") != ""):
		case name == "--no-index":
			if is, _ := value.ParseBoolean(setting.text); is && !isSet(name) {
				options = append(options, name)
			}
		default:
			for text := range strings.FieldsSeq(setting.text) {
				if _, err := os.Stat(text); name != "--find-links" || err == nil || strings.Contains(text, "://") {
					options = append(options, name+"="+text) // pip skips a missing folder, and uv does not
				}
			}
		}
	}
	return options
}
