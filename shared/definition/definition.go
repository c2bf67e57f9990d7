// Package definition reads job definitions. A definition is a TOML file, with the files that it lists. It describes the
// parameters and inputs of a code, how to start it, and its outputs.
//
//   - Load and Parse read and validate a definition.
//   - Definition.Check and CheckInputs check the values and inputs of a job.
//   - Definition.Argv, Environment, RenderConfig and ParamsJSON prepare the run.
//   - Definition.MatchOutputs finds the output files after the run.
//
// The package starts no processes and uses no network. Which users and sites may run a definition is decided elsewhere,
// by the policy of each site.
package definition

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/packages"
)

// Format is the newest version of the definition format. This package reads all versions from 1.
const Format = 2

var (
	// ErrMissingOutput is returned if the working directory lacks a required output, or if it is not a regular file. The
	// job then fails with ClassDefinition.
	ErrMissingOutput = errors.New("a declared output is missing")
	// ErrTooManyOutputs is returned if an output has more files than its multiplicity or MaxOutputFiles allows.
	ErrTooManyOutputs = errors.New("more output files than allowed")
	// ErrUnreadable is returned if the disk with the working directory has an error. Another try may succeed.
	ErrUnreadable = errors.New("cannot read the working directory")
	// ErrArgument is returned for a value that cannot be a program argument: it begins with "-", contains a NUL character
	// or is too long.
	ErrArgument = errors.New("a value cannot be passed as a program argument")
	// ErrNotRenderable is returned for a value that cannot be written into a configuration file in its style.
	ErrNotRenderable = errors.New("a value cannot be written into a configuration file")
)

// Definition is the content of a definition.toml, with defaults filled in. It must not be changed: all jobs of its
// version share it.
type Definition struct {
	Format      int           `toml:"format" json:"format"`
	Name        string        `toml:"name" json:"name"`
	Version     string        `toml:"version" json:"version"`
	Aliases     []string      `toml:"aliases" json:"aliases,omitempty"`
	Title       string        `toml:"title" json:"title"`
	Description string        `toml:"description" json:"description,omitempty"`
	Type        string        `toml:"type" json:"type,omitempty"` // one of ActivityTypes
	Subtype     string        `toml:"subtype" json:"subtype,omitempty"`
	Standard    string        `toml:"standard" json:"standard,omitempty"` // "" or SODA
	Doc         string        `toml:"doc" json:"doc,omitempty"`
	Cite        []string      `toml:"cite" json:"cite,omitempty"` // "bibcode:…", "doi:…", "ascl:…"
	Licence     Licence       `toml:"licence" json:"licence,omitzero"`
	People      []Person      `toml:"people" json:"people,omitempty"`
	Files       []string      `toml:"files" json:"files,omitempty"` // folders and patterns are expanded
	Config      []ConfigFile  `toml:"config" json:"config,omitempty"`
	Software    []Software    `toml:"software" json:"software,omitempty"`
	Limits      Limits        `toml:"-" json:"resources"`
	Duration    DurationRange `toml:"duration" json:"duration"`
	Retention   DurationRange `toml:"retention" json:"retention"`
	Retry       Retry         `toml:"retry" json:"retry"`
	Checkpoint  *Checkpoint   `toml:"checkpoint" json:"checkpoint,omitempty"`
	Parameters  []Parameter   `toml:"-" json:"parameters"`
	Inputs      []Input       `toml:"-" json:"inputs"`
	Run         Run           `toml:"-" json:"run"`
	Outputs     []Output      `toml:"output" json:"outputs"`
	Opus        *Opus         `toml:"opus" json:"opus,omitempty"`
	Tests       []Test        `toml:"-" json:"tests,omitempty"`

	Packages *packages.Table `toml:"-" json:"packages,omitempty"`
	// Lock is nil without Packages, and before it is made. Parse does not set it.
	Lock *packages.Lock `toml:"-" json:"-"`

	Script       *Script       `toml:"-" json:"script,omitempty"`
	Reproduction *Reproduction `toml:"-" json:"reproduction,omitempty"`
	// Key is the public key of a script, or that with which its author has signed a published version. It may be empty.
	Key string `toml:"-" json:"-"`

	// FilePatterns are the entries of "files" that are folders or patterns.
	FilePatterns []string `toml:"-" json:"file_patterns,omitempty"`
	// Ignored are unknown tables that the first release accepted. A definition with them loads; authors must remove them.
	Ignored config.Errors `toml:"-" json:"-"`

	// HasTypeAsString is set if the content_type of an input is written as a string, and not as a list; see Level.
	HasTypeAsString bool `toml:"-" json:"-"`
}

// Licence has SPDX expressions for the code and for its results.
type Licence struct {
	Code    string `toml:"code" json:"code,omitempty"`
	Results string `toml:"results" json:"results,omitempty"`
}

// Person is somebody with a role in the code, an Agent in the IVOA Provenance Data Model.
type Person struct {
	Name    string `toml:"name" json:"name"`
	Role    string `toml:"role" json:"role,omitempty"` // one of AgentRoles
	Email   string `toml:"email" json:"email,omitempty"`
	ORCID   string `toml:"orcid" json:"orcid,omitempty"`
	Contact bool   `toml:"contact" json:"contact,omitempty"`
}

// ConfigFile is a configuration file that is written from a template before the run.
type ConfigFile struct {
	File     string `toml:"file" json:"file"`         // in the working directory
	Template string `toml:"template" json:"template"` // one of Files
	Style    Style  `toml:"style" json:"style"`
}

// Software is a program that the code needs. The site's policy maps its name to a path, modules or a container.
type Software struct {
	Name    string   `toml:"name" json:"name"`
	Version string   `toml:"version" json:"version,omitempty"` // required, such as ">=2.25"
	Report  []string `toml:"report" json:"report,omitempty"`   // command that prints the installed version
	Image   string   `toml:"image" json:"image,omitempty"`
}

// DurationRange is a default and a maximum duration.
type DurationRange struct {
	Default config.Duration `toml:"default" json:"default"`
	Max     config.Duration `toml:"max" json:"max"`
}

// Retry defines what happens after a failed attempt.
type Retry struct {
	Max  int     `toml:"max" json:"max"` // further attempts after the first, 0 to 10
	On   []Class `toml:"on" json:"on"`
	Lost string  `toml:"lost" json:"lost"` // one of LostPolicies

	// MoreMemory tries a job that was killed for memory again with more, unless its user decides otherwise.
	MoreMemory *bool `toml:"more_memory" json:"more_memory,omitempty"`
}

// Parameter is a value that the user may set.
type Parameter struct {
	Name         string       `toml:"name" json:"name"`
	Type         Type         `toml:"type" json:"type"`
	ArraySize    string       `toml:"arraysize" json:"arraysize,omitempty"` // of VOTable; a value is then several numbers
	XType        string       `toml:"xtype" json:"xtype,omitempty"`         // DALI xtype
	Split        bool         `toml:"split" json:"split,omitempty"`         // each element of the array is an argument
	Default      []string     `toml:"-" json:"default,omitzero"`            // nil: none
	Min          json.Number  `toml:"-" json:"min,omitempty"`
	Max          json.Number  `toml:"-" json:"max,omitempty"`
	Unit         string       `toml:"unit" json:"unit,omitempty"`
	UType        string       `toml:"utype" json:"utype,omitempty"`
	UCD          string       `toml:"ucd" json:"ucd,omitempty"`
	Title        string       `toml:"title" json:"title,omitempty"`
	Description  string       `toml:"description" json:"description,omitempty"`
	Group        string       `toml:"group" json:"group"` // one of Groups
	Options      []Option     `toml:"-" json:"options,omitempty"`
	Pattern      string       `toml:"pattern" json:"pattern,omitempty"`       // RE2; must match the whole value
	MaxLength    int          `toml:"max_length" json:"max_length,omitempty"` // characters
	Multiplicity Multiplicity `toml:"multiplicity" json:"multiplicity"`
	Required     bool         `toml:"-" json:"required"` // has no default and is not optional
	Secret       bool         `toml:"secret" json:"secret,omitempty"`
	Verbatim     bool         `toml:"verbatim" json:"verbatim,omitempty"` // numbers and booleans keep their spelling

	Example *string `toml:"-" json:"example,omitempty"` // for "Try the example"
}

// Option is one allowed value of a parameter, in canonical form.
type Option struct {
	Value string `json:"value"`
	Title string `json:"title,omitempty"`
}

// Input is one file, or several files, that a job reads.
type Input struct {
	Name         string       `toml:"name" json:"name"`
	Usage        string       `toml:"usage" json:"usage"` // one of Usages
	Title        string       `toml:"title" json:"title,omitempty"`
	Description  string       `toml:"description" json:"description,omitempty"`
	ContentType  []string     `toml:"-" json:"content_type,omitempty"`
	Multiplicity Multiplicity `toml:"multiplicity" json:"multiplicity"`
	Required     bool         `toml:"-" json:"required"`
	Default      string       `toml:"default" json:"default,omitempty"`
	MaxSize      config.Size  `toml:"max_size" json:"max_size,omitempty"` // of one file; 0: the server's limit
	Unpack       bool         `toml:"unpack" json:"unpack,omitempty"`
	Writable     bool         `toml:"writable" json:"writable,omitempty"`
	KeepEnding   bool         `toml:"keep_ending" json:"keep_ending,omitempty"`
	File         string       `toml:"file" json:"file"` // path; ends in "/" for a folder in which files keep their names
	From         []Source     `toml:"from" json:"from"`
	URL          string       `toml:"url" json:"url,omitempty"`         // template for source "id", with {ID}
	AsText       bool         `toml:"as_text" json:"as_text,omitempty"` // in place of URL: the code gets the id itself

	Example string `toml:"example" json:"example,omitempty"` // one of Files
	Edit    bool   `toml:"edit" json:"edit,omitempty"`       // forms have a text box for the file
	Schema  string `toml:"schema" json:"schema,omitempty"`   // one of Files: a JSON Schema for the file

	// S3IsID is set in format 1 if the input takes identifiers. An s3:// address is one of them there.
	S3IsID bool `toml:"-" json:"s3_is_id,omitempty"`
}

// InWorkFolder reports whether the files of the input are in the working directory itself, with plain names.
func (in *Input) InWorkFolder() bool { return in.File == "./" }

// KeepsNames reports whether File is a folder, in which the files of the input are under their own names.
func (in *Input) KeepsNames() bool { return strings.HasSuffix(in.File, "/") }

// Run defines how the code is started.
type Run struct {
	Command     []Element         `toml:"-" json:"command,omitempty"`
	Script      string            `toml:"script" json:"script,omitempty"` // one of Files
	Interpreter []string          `toml:"-" json:"interpreter,omitempty"` // from the script's "#!" line; set by Load
	Environment map[string]string `toml:"environment" json:"environment,omitempty"`
	Stdin       string            `toml:"stdin" json:"stdin,omitempty"`       // "{input.NAME}"
	Launcher    string            `toml:"launcher" json:"launcher,omitempty"` // "" or "mpi"
	Pack        *bool             `toml:"pack" json:"pack,omitempty"`         // see MayPack
	Exit        Exit              `toml:"exit" json:"exit"`
}

// MayPack reports whether the author lets jobs of the code share a batch job.
func (r Run) MayPack() bool { return r.Pack == nil || *r.Pack }

// Exit assigns exit codes to classes of failure. Codes that are in no list are ClassDefinition.
type Exit struct {
	OK        []int `toml:"ok" json:"ok"`
	User      []int `toml:"user" json:"user,omitempty"`
	Transient []int `toml:"transient" json:"transient,omitempty"`
}

// Element is a part of a command: one argument, or a list of arguments. The whole list is omitted if a parameter or
// input in it is unset. In JSON it is a string, an array of strings, or an object as in TOML.
type Element struct {
	List   []string
	IsList bool   // it is a list
	When   string // a boolean parameter: the list is omitted unless it is true; empty: none
}

// conditionalJSON is an Element with a condition.
type conditionalJSON struct {
	When      string   `json:"when"`
	Arguments []string `json:"arguments"`
}

// MarshalJSON writes a string, an array or an object.
func (e Element) MarshalJSON() ([]byte, error) {
	if e.When != "" {
		return json.Marshal(conditionalJSON{e.When, e.List})
	}
	if e.IsList {
		return json.Marshal(e.List)
	}
	return json.Marshal(strings.Join(e.List, ""))
}

// UnmarshalJSON reads a string, an array or an object.
func (e *Element) UnmarshalJSON(data []byte) error {
	var one string
	if json.Unmarshal(data, &one) == nil {
		*e = Element{List: []string{one}}
		return nil
	}
	var conditional conditionalJSON
	if json.Unmarshal(data, &conditional) == nil {
		*e = Element{List: conditional.Arguments, IsList: true, When: conditional.When}
		return nil
	}
	e.IsList = true
	return json.Unmarshal(data, &e.List)
}

// Output is one file, or a collection of files, that a job produces.
type Output struct {
	Name         string       `toml:"name" json:"name"` // also the id of the UWS result
	Usage        string       `toml:"usage" json:"usage"`
	Title        string       `toml:"title" json:"title,omitempty"`
	Description  string       `toml:"description" json:"description,omitempty"`
	Main         bool         `toml:"main" json:"main,omitempty"`
	File         string       `toml:"file" json:"file,omitempty"`           // path, or pattern of path.Match
	NameFrom     string       `toml:"name_from" json:"name_from,omitempty"` // parameter or input that has the path
	ContentType  string       `toml:"content_type" json:"content_type"`
	TypeByEnding bool         `toml:"-" json:"type_by_ending,omitempty"` // ContentType is the default; see TypeOf
	Multiplicity Multiplicity `toml:"multiplicity" json:"multiplicity"`
	DerivedFrom  []string     `toml:"derived_from" json:"derived_from,omitzero"` // nil: every Main input
	Stay         bool         `toml:"stay" json:"stay,omitempty"`                // it is not sent if its site has room

	Values    bool            `toml:"values" json:"values,omitempty"` // the file has values that the code returns
	Described []ReturnedValue `toml:"value" json:"value,omitempty"`
}

// IsCollection reports whether the output can have several files.
func (o *Output) IsCollection() bool { return o.Multiplicity.Max != 1 }

// Supported values of keys that have a fixed vocabulary.
var (
	ActivityTypes = []string{
		"Observation", "Simulation", "Reduction", "Calibration", "Reconstruction", "Selection", "Analysis",
	}
	Usages     = []string{"Main", "Calibration", "Preview", "Setup", "Quality", "Log", "Context"}
	AgentRoles = []string{
		"Author", "Contributor", "Coordinator", "Creator", "Curator", "Editor",
		"Funder", "Investigator", "Observer", "Operator", "Provider", "Publisher",
	}
	Groups       = []string{"required", "common", "advanced"}
	LostPolicies = []string{"hold", "requeue", "stop"}
	Launchers    = []string{"mpi"}
)

// Source is where an input may come from.
type Source string

// The sources of inputs.
const (
	FromUpload Source = "upload" // a file sent with the job
	FromURL    Source = "url"    // a URL from which the agent downloads the file
	FromJob    Source = "job"    // a result of an earlier job, "consort:<job>/<result>"
	FromID     Source = "id"     // an identifier that is inserted into Input.URL
)

// Sources lists all sources.
var Sources = []Source{FromUpload, FromURL, FromJob, FromID}

// Style is the syntax of a configuration file. See RenderConfig.
type Style string

// The styles of configuration files.
const (
	Plain    Style = "plain"
	INI      Style = "ini"
	Namelist Style = "namelist"
	JSON     Style = "json"
	YAML     Style = "yaml"
)

// Styles lists all styles.
var Styles = []Style{Plain, INI, Namelist, JSON, YAML}

// Parameter returns the parameter with that name, or nil. Upper and lower case are the same (DALI 1.1, section 3.1).
func (d *Definition) Parameter(name string) *Parameter {
	for i := range d.Parameters {
		if strings.EqualFold(d.Parameters[i].Name, name) {
			return &d.Parameters[i]
		}
	}
	return nil
}

// Input returns the input with that name, or nil. Upper and lower case are the same.
func (d *Definition) Input(name string) *Input {
	for i := range d.Inputs {
		if strings.EqualFold(d.Inputs[i].Name, name) {
			return &d.Inputs[i]
		}
	}
	return nil
}

// Output returns the output with that name, or nil.
func (d *Definition) Output(name string) *Output {
	for i := range d.Outputs {
		if d.Outputs[i].Name == name {
			return &d.Outputs[i]
		}
	}
	return nil
}

// Main returns the main output.
func (d *Definition) Main() *Output {
	for i := range d.Outputs {
		if d.Outputs[i].Main {
			return &d.Outputs[i]
		}
	}
	return nil
}

// DerivedFrom returns the names of the inputs from which an output was derived. If the output does not declare them,
// these are all inputs of usage Main.
func (d *Definition) DerivedFrom(o *Output) []string {
	if o.DerivedFrom != nil {
		return slices.Clone(o.DerivedFrom)
	}
	var names []string
	for _, in := range d.Inputs {
		if in.Usage == "Main" {
			names = append(names, in.Name)
		}
	}
	return names
}

// FolderProblem returns why an input cannot take a folder, or "" if it can.
func (d *Definition) FolderProblem(in *Input) string {
	switch {
	case d.Format < 2:
		return "this code accepts only files, because its definition has format 1; pack the folder, for example " +
			"with tar"
	case d.Run.Stdin == "{input."+in.Name+"}":
		return "the code reads this input as its standard input, which must be a single file"
	}
	return ""
}
