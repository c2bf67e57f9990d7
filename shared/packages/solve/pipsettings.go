package solve

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/lazyregexp"
	"consort/shared/packages/wanted"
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

var (
	iniSection = lazyregexp.New(`^\[(.+)\]`)
	iniKey     = lazyregexp.New(`^(?:--)?([^=:]+?)\s*[=:]\s*(.*)$`)
)

// readPipFile adds the values of a file by section and name. It has the rules of Python's configparser, which the INI
// libraries of Go lack: a line continues a value only if it is indented further than the key.
func readPipFile(text string, values map[[2]string]string) error {
	var key [2]string
	keyIndent := 0
	for i, line := range strings.Split(text, "\n") {
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		line = strings.TrimSpace(line)
		section, entry := iniSection.FindStringSubmatch(line), iniKey.FindStringSubmatch(line)
		switch {
		case line == "" || line[0] == '#' || line[0] == ';':
		case key[1] != "" && indent > keyIndent:
			values[key] += "\n" + line
		case section != nil:
			key = [2]string{section[1], ""}
		case entry != nil && key[0] != "":
			key[1] = strings.ReplaceAll(strings.ToLower(entry[1]), "_", "-")
			keyIndent = indent
			values[key] = entry[2]
		default:
			return fmt.Errorf("line %d is neither a section nor a key in a section", i+1)
		}
	}
	return nil
}

// readPipSettings returns what holds for "pip install". A variable overrides the files.
func readPipSettings() (settings []pipSetting, _ error) {
	inFiles := map[[2]string]string{} // by section and name
	for _, path := range pipFiles() {
		text, err := readLimited(path)
		if err != nil {
			continue // as in pip; most do not exist
		}
		if err := readPipFile(wanted.Text(text), inFiles); err != nil {
			return nil, fmt.Errorf("pip's settings in %s: %w", path, err)
		}
	}

	for _, name := range indexSettings {
		text := os.Getenv("PIP_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_")))
		for _, section := range []string{"install", "global", "DEFAULT"} {
			text = cmp.Or(text, inFiles[[2]string{section, name}])
		}
		settings = append(settings, pipSetting{name, text})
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
				text = config.ExpandHome(text)
				if _, err := os.Stat(text); name != "--find-links" || err == nil || strings.Contains(text, "://") {
					options = append(options, name+"="+text) // pip skips a missing folder, and uv does not
				}
			}
		}
	}
	return options
}
