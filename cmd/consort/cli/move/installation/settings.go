package installation

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

// Settings are the settings of OPUS that matter for a move.
type Settings struct {
	BaseURL    string // without a slash at its end
	Endpoint   string // the path of the job lists: /rest or /uws, unless it was changed
	AdminName  string
	PostgreSQL bool
	SQLiteFile string // in the folder db
	Hash       string // SHA_ALGO: 1, 224, 256, 384 or 512

	AllowAnonymous, CheckPermissions, CheckOwner bool

	MaxJobs int64 // of a user; 0: no limit
	// DefaultSeconds is for codes that name no run limit. MaxSeconds is 0 unless the settings name it.
	DefaultSeconds, MaxSeconds int64
	// Sbatch has the defaults of sbatch, such as "mem". It is nil unless jobs ran in Slurm.
	Sbatch       map[string]string
	Applications []Application // by name
}

// Application is an entry of APP_TOKENS.
type Application struct {
	Name, Token string
	Active      bool
	Codes       []string
}

var settingNames = []string{"BASE_URL", "UWS_SERVER_ENDPOINT", "ADMIN_NAME", "STORAGE_TYPE", "SQLITE_FILE_NAME",
	"SHA_ALGO", "ALLOW_ANONYMOUS", "CHECK_PERMISSIONS", "CHECK_OWNER", "NJOBS_MAX", "EXECUTION_DURATION_DEF",
	"EXECUTION_DURATION_MAX", "MANAGER", "SLURM_SBATCH_DEFAULT", "APP_TOKENS"}

// setting is a value as encoding/json has it, but with json.Number. All values of a .env are strings.
type setting struct {
	line   int
	value  any
	python bool
}

var envLine = lazyregexp.New(`(?mi)^[ \t]*(?:export[ \t]+)?OPUS_(\w+)[ \t]*=[ \t]*`)

// ParseSettings reads the .env of OPUS 0.6 and 1.0 or the settings_local.py of 0.5. The kind of the text decides about the
// defaults. A setting whose value would have to be computed is an error, because a guess could make jobs public.
func ParseSettings(data []byte) (Settings, error) {
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(usertext.Decode(data))
	s := Settings{BaseURL: "http://localhost:8082", Endpoint: "/rest", AdminName: "opus-admin",
		SQLiteFile: "job_database.db", Hash: "1", AllowAnonymous: true, DefaultSeconds: 120}
	parse := parsePython
	if envLine.MatchString(text) {
		parse, s.Endpoint, s.AllowAnonymous, s.CheckPermissions, s.CheckOwner = parseEnv, "/uws", false, true, true
	}
	found, err := parse(text)
	if err != nil {
		return s, err
	}
	if len(found) == 0 {
		return s, errors.New("contains no OPUS setting; expected the .env file of OPUS, with lines such as " +
			"OPUS_BASE_URL=…, or its settings_local.py")
	}
	var manager, storage string
	sbatch := map[string]string{"nodes": "1", "ntasks-per-node": "16", "mem": "1gb"}
	targets := map[string]any{"BASE_URL": &s.BaseURL, "UWS_SERVER_ENDPOINT": &s.Endpoint, "ADMIN_NAME": &s.AdminName,
		"STORAGE_TYPE": &storage, "SQLITE_FILE_NAME": &s.SQLiteFile, "SHA_ALGO": &s.Hash,
		"ALLOW_ANONYMOUS": &s.AllowAnonymous, "CHECK_PERMISSIONS": &s.CheckPermissions, "CHECK_OWNER": &s.CheckOwner,
		"NJOBS_MAX": &s.MaxJobs, "EXECUTION_DURATION_DEF": &s.DefaultSeconds, "EXECUTION_DURATION_MAX": &s.MaxSeconds,
		"MANAGER": &manager, "SLURM_SBATCH_DEFAULT": &sbatch, "APP_TOKENS": &s.Applications}
	for _, name := range settingNames {
		if v, ok := found[name]; ok {
			if err := v.store(targets[name]); err != nil {
				return s, fmt.Errorf("line %d: %s %w", v.line, name, err)
			}
		}
	}
	if s.PostgreSQL = storage == "PostgreSQL"; manager == "SLURM" {
		s.Sbatch = sbatch
	}
	s.BaseURL, s.Endpoint = strings.TrimRight(s.BaseURL, "/"), "/"+strings.Trim(s.Endpoint, "/")
	if u, err := url.Parse(s.BaseURL); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return s, fmt.Errorf("line %d: BASE_URL is %q; expected the URL of the OPUS server, such as "+
			"https://opus.example.org",
			found["BASE_URL"].line, s.BaseURL)
	}
	if !slices.Contains([]string{"1", "224", "256", "384", "512"}, s.Hash) {
		return s, fmt.Errorf("line %d: SHA_ALGO is %q; expected 1, 224, 256, 384 or 512", found["SHA_ALGO"].line, s.Hash)
	}
	return s, nil
}

// store sets a variable. Its errors never have the value of a table, which can contain tokens.
func (v setting) store(target any) (err error) {
	text := usertext.Trim(fmt.Sprint(v.value))
	switch target := target.(type) {
	case *string:
		*target = text
	case *int64:
		if *target, err = strconv.ParseInt(text, 10, 32); err != nil || *target < 0 {
			return fmt.Errorf("is %q; expected a whole number, 0 or more", text)
		}
	case *bool:
		*target, err = v.truth()
	case *map[string]string:
		table, err := v.table()
		*target = map[string]string{}
		for key, value := range table {
			(*target)[key] = fmt.Sprint(value)
		}
		return err
	case *[]Application:
		*target, err = v.applications()
	}
	return err
}

func (v setting) truth() (bool, error) {
	text, isText := v.value.(string)
	if isText && v.python {
		return text != "", nil // also 'False', for OPUS as for all Python
	}
	truth, ok := parseTruth(fmt.Sprint(v.value))
	if !ok && v.value != nil {
		return false, fmt.Errorf("is %q; expected true or false", fmt.Sprint(v.value))
	}
	return truth, nil
}

// parseTruth reads the words of settings and of databases.
func parseTruth(text string) (truth, ok bool) {
	switch strings.ToLower(usertext.Trim(text)) {
	case "1", "t", "true", "y", "yes", "on":
		return true, true
	case "0", "f", "false", "n", "no", "off":
		return false, true
	}
	return false, false
}

func (v setting) table() (table map[string]any, err error) {
	if text, ok := v.value.(string); ok && usertext.Trim(text) != "" {
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		if !json.Valid([]byte(text)) || decoder.Decode(&table) != nil {
			return nil, errors.New("is not a table in JSON")
		}
		return table, nil
	} else if ok || v.value == nil {
		return nil, nil
	}
	table, ok := v.value.(map[string]any)
	if !ok {
		return nil, errors.New("is not a table")
	}
	return table, nil
}

func (v setting) applications() ([]Application, error) {
	table, err := v.table()
	var all []Application
	for _, token := range slices.Sorted(maps.Keys(table)) {
		entry, _ := table[token].(map[string]any)
		name, _ := entry["name"].(string)
		codes, hasCodes := entry["jobs"].([]any)
		active, err := setting{value: entry["active"], python: v.python}.truth()
		if name == "" || !hasCodes || err != nil {
			return nil, errors.New(`has an entry without "name", "active" or a list "jobs"; each application ` +
				"needs a name and a list of its codes")
		}
		_, saysActive := entry["active"]
		a := Application{Name: name, Token: token, Active: active || !saysActive}
		for _, code := range codes {
			a.Codes = append(a.Codes, fmt.Sprint(code))
		}
		all = append(all, a)
	}
	slices.SortStableFunc(all, func(a, b Application) int { return strings.Compare(a.Name, b.Name) })
	return all, err
}

var (
	envAssignment = lazyregexp.New(`^[ \t]*(?:export[ \t]+)?([\w.]+)[ \t]*=[ \t]*` +
		`(?:'((?:\\'|[^'])*)'|"((?:\\"|[^"])*)"|([^'"\n].*)?)[ \t]*(?:#.*)?(?:\n|$)`)
	envComment = lazyregexp.New(`[ \t]+#.*`)
)

// parseEnv reads a file as python-dotenv does. Values in quotes can have several lines.
func parseEnv(text string) (map[string]setting, error) {
	found := map[string]setting{}
	for line := 1; text != ""; {
		first, rest, _ := strings.Cut(text, "\n")
		m := envAssignment.FindStringSubmatch(text)
		if m == nil {
			if strings.Contains(strings.ToUpper(first), "OPUS_") && !strings.HasPrefix(usertext.Trim(first), "#") {
				return nil, fmt.Errorf("line %d is not NAME=value; check its quotes and spaces", line)
			}
			text, line = rest, line+1
			continue
		}
		value := strings.NewReplacer(`\\`, `\`, `\'`, `'`).Replace(m[2]) +
			strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\'`, `'`, `\n`, "\n", `\t`, "\t").Replace(m[3]) +
			envComment.ReplaceAllString(m[4], "")
		if name, ok := strings.CutPrefix(strings.ToUpper(m[1]), "OPUS_"); ok && slices.Contains(settingNames, name) {
			if strings.Contains(value, "${") {
				return nil, computed(line, name)
			}
			found[name] = setting{line: line, value: value}
		}
		text, line = text[len(m[0]):], line+strings.Count(m[0], "\n")
	}
	return found, nil
}

func computed(line int, name string) error {
	return fmt.Errorf("line %d: %s is not set to a plain value; write the value into a copy of the file, and use "+
		"that copy",
		line, name)
}
