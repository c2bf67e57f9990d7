package starter

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

// argument is a call of add_argument. Its name is the name for users, and its comment is the help.
type argument struct {
	call
	option              string // "" for a positional argument
	dest, action, nargs string
}

var (
	knownNargs   = lazyregexp.New(`^([?*+]|[1-9]\d*)?$`)
	flagActions  = []string{"store_true", "store_false", "store_const", "append_const", "count", "BooleanOptionalAction"}
	valueActions = []string{"", "store", "append", "extend"}
	numberType   = lazyregexp.New(`^(?:np\.|numpy\.)?(int|float)\d*$`)
)

// readArgument reports false if the names or the keywords are computed.
func readArgument(c call) (a argument, ok bool) {
	a = argument{call: c, action: c.word("action"), nargs: c.word("nargs")}
	name := ""
	for _, code := range c.positional {
		text, ok := parseText(code)
		if !ok || strings.HasPrefix(text, "+") {
			return a, false
		}
		if name == "" || strings.HasPrefix(text, "--") && !strings.HasPrefix(name, "--") {
			name = text
		}
	}
	if strings.HasPrefix(name, "-") {
		a.option = name
	}
	a.name = strings.NewReplacer("-", "_", ".", "_", " ", "_").Replace(strings.TrimLeft(name, "-"))
	a.dest = cmp.Or(c.text("dest"), a.name)
	if a.action != "store_false" && !strings.HasSuffix(a.action, "_const") { // "plot" must not mean --no-plot
		a.name = a.dest
	}
	return a, a.name != "" && !c.isUnpacked
}

func (a argument) isRequired() bool {
	return a.word("required") == "True" || a.option == "" && a.nargs != "?" && a.nargs != "*"
}

func (a argument) takesList() bool { return a.nargs != "" && a.nargs != "?" }
func (a argument) repeats() bool   { return a.action == "append" || a.action == "extend" }

func (a argument) kind() definition.Type {
	if m := numberType.FindStringSubmatch(a.keywords["type"]); m != nil {
		return pythonTypes[m[1]]
	}
	return definition.String
}

// style returns how run_script.py passes the values.
func (a argument) style() string {
	switch {
	case a.action == "BooleanOptionalAction":
		return "switch"
	case slices.Contains(flagActions, a.action):
		return "flag"
	case a.option == "" && a.isRequired():
		return "required"
	case a.takesList():
		return "list"
	}
	return "value"
}

func (c *scriptConverter) addArgument(call call) {
	a, ok := readArgument(call)
	switch {
	case c.subcommands[a.receiver], a.action == "help", a.action == "version":
	case !ok || a.inLoop || a.receiver == "":
		c.skip(a.assignment, "an argument that is computed or added in a loop is not converted")
	case a.inBranch || c.added[cmp.Or(a.option, a.name)]:
		c.skip(a.assignment, a.name+" is not converted, because it is added twice or under a condition")
	case !knownNargs.MatchString(a.nargs) || !slices.Contains(slices.Concat(flagActions, valueActions), a.action):
		c.skip(a.assignment, a.name+" is not converted, because its action or nargs is not supported")
	default:
		c.added[cmp.Or(a.option, a.name)] = true
		a.keywords["default"] = c.defaultOf(a)
		a.comment = strings.Join(strings.Fields(c.prose(a.call, "help")), " ")
		c.addField(a)
	}
}

func (c *scriptConverter) addField(a argument) {
	name := c.fieldName(a.assignment)
	if name == "" {
		c.needsWords = true
		return
	}
	c.rules = append(c.rules, a.style()+":"+name+":"+a.option)
	c.noteLimits(a)

	switch use := c.useOf(a); {
	case slices.Contains(flagActions, a.action):
		c.addFlag(a, name)
	case use == read:
		c.addInput(a, name)
	case use == written:
		c.addOutputPath(a, name)
	default:
		if code := a.keywords["type"]; a.kind() == definition.String && code != "" && code != "str" {
			c.notef(a.assignment, "%s became a string parameter, which the script converts with %.40q", a.name, code)
		}
		c.addValue(a, name)
	}
}

func (c *scriptConverter) noteLimits(a argument) {
	if a.action == "append" && a.takesList() {
		c.notef(a.assignment, "users can give %s only once, although the script accepts it several times", a.option)
	}
	if a.nargs == "?" && a.keywords["const"] != "" {
		c.notef(a.assignment, "users cannot give %s without a value, although the script allows that", a.name)
	}
	if a.keywords["required"] != "" && a.literal("required").kind != definition.Boolean {
		c.notef(a.assignment, "only the script checks whether %s is required; Consort does not refuse a job without it", a.name)
	}
}

func (c *scriptConverter) addFlag(a argument, name string) {
	if a.action == "count" {
		c.writeParameter(a.assignment, name, definition.Long)
		c.tables.WriteString("default = 0\nmin = 0\nmax = 100\n")
		return
	}
	c.writeParameter(a.assignment, name, definition.Boolean)
	switch code := a.keywords["default"]; {
	case a.style() == "switch":
		c.writeCount(a, c.writeOwnDefault(a, definition.Boolean))
	case a.action == "store_true" && code != "" && code != "False":
		c.notef(a.assignment, "%s=false only omits %s from the command line; the script then uses its own default", name, a.option)
		c.set("required", "false")
	case !a.isRequired():
		c.set("default", "false")
	}
}

func (c *scriptConverter) addValue(a argument, name string) {
	c.writeParameter(a.assignment, name, a.kind())
	if choices := a.literal("choices"); choices.isList && choices.fits(a.kind()) {
		c.set("options", choices.toml())
	} else if a.keywords["choices"] != "" {
		c.notef(a.assignment, "only the script checks the choices of %s; Consort does not refuse other values", a.name)
	}
	c.writeCount(a, c.writeOwnDefault(a, a.kind()))
}

func (l literal) fits(kind definition.Type) bool {
	return l.kind == kind || l.kind == definition.Long && kind == definition.Double
}

// writeOwnDefault writes the default only if passing it to the script means the same as leaving it out.
func (c *scriptConverter) writeOwnDefault(a argument, kind definition.Type) (hasDefault bool) {
	if a.isRequired() || slices.Contains([]string{"", "[]", "()", "argparse.SUPPRESS"}, a.keywords["default"]) {
		return false
	}
	value := a.literal("default")
	if !value.fits(kind) || !a.accepts(value) || a.repeats() || c.exclusive[a.receiver] || c.sharesDest(a) {
		c.notef(a.assignment, "%s is optional; without it, the script uses its own default %.40s",
			a.name, a.keywords["default"])
		return false
	}
	value.isList = value.isList && a.nargs != "1"
	c.set("default", value.toml())
	return true
}

// accepts reports whether argparse would take a value, which it does not check for a default.
func (a argument) accepts(value literal) bool {
	if n, err := strconv.Atoi(a.nargs); value.isList != a.takesList() || err == nil && n != len(value.values) {
		return false
	}
	return a.keywords["choices"] == "" ||
		!slices.ContainsFunc(value.values, func(v string) bool { return !slices.Contains(a.literal("choices").values, v) })
}

func (c *scriptConverter) sharesDest(a argument) bool {
	return slices.ContainsFunc(c.calls, func(other call) bool {
		b, ok := readArgument(other)
		return ok && b.function == a.function && b.dest == a.dest && b.line != a.line
	})
}

// writeCount writes how many values users can send.
func (c *scriptConverter) writeCount(a argument, hasDefault bool) {
	isOptional := !a.isRequired() && !hasDefault
	switch n, _ := strconv.Atoi(a.nargs); {
	case n > 1 && a.kind().Numeric():
		c.set("arraysize", quote(a.nargs))
	case n > 0 && isOptional:
		c.set("multiplicity", quote("0.."+a.nargs))
	case n > 0:
		c.set("multiplicity", quote(a.nargs))
	case !a.takesList() && !a.repeats():
	case isOptional:
		c.set("multiplicity", `"*"`)
	default:
		c.set("multiplicity", `"1..*"`)
	}
	if isOptional {
		c.set("required", "false")
	}
}
