package definition

import (
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
)

// Limits of the tests of a definition. All jobs of its tests must fit into one command of the log.
const (
	MaxTests      = 10
	maxTestInputs = 10      // files and references of one test
	maxTestValues = 2 << 10 // bytes of the names, values and references of one test
)

// The outcomes of a test.
const (
	Passed  = "passed"
	Failed  = "failed"  // the job did not complete
	Differs = "differs" // the job completed, but did not return the expected values
)

// Test is a job whose outcome the author knows.
type Test struct {
	Name string `json:"name"`
	// Values has parameters, resources, and the inputs that are no files of the definition, as users send them.
	Values   map[string][]string `json:"values,omitempty"`
	Files    []TestFile          `json:"files,omitempty"`
	Duration config.Duration     `json:"duration"` // its run limit
	Expect   []Expected          `json:"expect,omitempty"`
}

// TestFile is a file of the definition that a test gives to an input.
type TestFile struct {
	Input string `json:"input"`
	Path  string `json:"path"`
}

// Expected is a value that the code must return in a test.
type Expected struct {
	Name      string `json:"name"`
	Value     string `json:"value"`
	IsNumber  bool   `json:"is_number,omitempty"`
	Tolerance string `json:"tolerance,omitempty"` // a number, or a number and "%"; empty: none
}

type testTOML struct {
	Name     string          `toml:"name"`
	Values   map[string]any  `toml:"values"`
	Inputs   map[string]any  `toml:"inputs"`
	Duration config.Duration `toml:"duration"`
	Expect   map[string]any  `toml:"expect"`
}

// addTests converts and checks the tests. They are checked like jobs, which needs a valid definition.
func (l *lint) addTests(d *Definition, docs []testTOML) {
	if docs == nil && !l.where.Has("test") || len(l.errs) > 0 {
		return
	}
	if len(docs) > MaxTests {
		l.add(fmt.Sprintf("test[%d]", MaxTests), "a definition can have at most %d tests", MaxTests)
		return
	}
	d.Tests = []Test{}
	for i, doc := range docs {
		path := fmt.Sprintf("test[%d]", i)
		t := Test{Name: doc.Name, Values: map[string][]string{}, Duration: doc.Duration}
		setDefault(&t.Name, fmt.Sprintf("test-%d", i+1))
		setDefault(&t.Duration, d.Duration.Default)
		if !ids.ValidName(t.Name) {
			l.add(path+".name", `must be lower-case words joined by hyphens, such as "small-field"`)
		} else if d.Test(t.Name) != nil {
			l.add(path+".name", "%q is a duplicate", t.Name)
		}
		if greatest := d.Duration.Max; greatest > 0 && t.Duration > greatest {
			l.add(path+".duration", "must not exceed duration.max, which is %s", greatest.Text())
		}
		l.addTestValues(path+".values", d, &t, doc.Values)
		l.checkTestJob(path, d, &t, l.addTestInputs(path+".inputs", d, &t, doc.Inputs))
		l.addExpected(path+".expect", d, &t, doc.Expect)
		d.Tests = append(d.Tests, t)
	}
}

// Test returns the test with that name, or nil.
func (d *Definition) Test(name string) *Test {
	if i := slices.IndexFunc(d.Tests, func(t Test) bool { return t.Name == name }); i >= 0 {
		return &d.Tests[i]
	}
	return nil
}

// plainText returns a TOML string, number or boolean as text. It is false for other values.
func (l *lint) plainText(path string, v any) (string, bool) {
	switch v := v.(type) {
	case string, bool, int64:
		return fmt.Sprint(v), true
	case float64:
		if written, ok := l.where.Text(path); ok { // v has only 17 digits
			return strings.ReplaceAll(written, "_", ""), true
		}
		return strconv.FormatFloat(v, 'g', -1, 64), true
	}
	return "", false
}

// plainTexts is plainText for one value or a list.
func (l *lint) plainTexts(path string, v any) (all []string) {
	list, isList := v.([]any)
	if !isList {
		list = []any{v}
	}
	for i, element := range list {
		key := path
		if isList {
			key = fmt.Sprintf("%s[%d]", path, i)
		}
		if text, ok := l.plainText(key, element); ok {
			all = append(all, text)
		} else {
			l.add(path, "must be a text in quotes, a number, true or false, or a list of them")
		}
	}
	return all
}

func (l *lint) addTestValues(path string, d *Definition, t *Test, values map[string]any) {
	for _, name := range sortedKeys(values) {
		key, p := path+"."+name, d.Parameter(name)
		texts := l.plainTexts(key, values[name])
		switch {
		case d.Input(name) != nil:
			l.add(key, `is an input; move it to "inputs"`)
		case p == nil && !strings.HasPrefix(strings.ToLower(name), ResourcePrefix):
			l.add(key, "unknown parameter; available: %s", joinNames(parameterNames(d)))
		case p != nil && p.isArray() && !p.Multiplicity.Many():
			t.Values[name] = []string{strings.Join(texts, " ")}
		default:
			t.Values[name] = texts
		}
	}
}

// addTestInputs returns the inputs for CheckInputs.
func (l *lint) addTestInputs(path string, d *Definition, t *Test, inputs map[string]any) map[string][]Reference {
	all, count := map[string][]Reference{}, 0
	for _, name := range sortedKeys(inputs) {
		key, in := path+"."+name, d.Input(name)
		if in == nil {
			l.add(key, "unknown input; available: %s", joinNames(inputNames(d)))
			continue
		}
		for _, text := range l.plainTexts(key, inputs[name]) {
			ref, file := in.ParseReference(text), strings.TrimPrefix(text, "@")
			switch {
			case slices.Contains(d.Files, file):
				ref = Reference{Kind: FromUpload, Ref: file}
				t.Files = append(t.Files, TestFile{in.Name, file})
			case ref.Kind == FromURL, ref.Kind == FromID && in.Takes(FromID):
				t.Values[in.Name] = append(t.Values[in.Name], text)
			default:
				l.add(key, `%q is neither a URL nor a file listed in "files"`, clip(text))
				ref = Reference{Kind: FromUpload, Ref: file} // or the input would be reported as missing, too
			}
			all[in.Name] = append(all[in.Name], ref)
			count++
		}
	}
	if count > maxTestInputs {
		l.add(path, "a test can have at most %d input files", maxTestInputs)
	}
	return all
}

// checkTestJob reports what would be wrong with the test as a job.
func (l *lint) checkTestJob(path string, d *Definition, t *Test, inputs map[string][]Reference) {
	_, wrongValues := d.Check(t.Values, true)
	_, wrongInputs := d.CheckInputs(inputs, true)
	_, wrongResources := d.Resources(t.Values)
	for _, p := range slices.Concat(wrongValues, wrongResources) {
		l.add(path+".values", "%v", p)
	}
	for _, p := range wrongInputs {
		l.add(path+".inputs", "%v", p)
	}

	size := 0
	for name, texts := range t.Values {
		size += len(name) + len(strings.Join(texts, " "))
	}
	if size > maxTestValues {
		l.add(path+".values", "the test's values have more than %d bytes in total", maxTestValues)
	}
}

func (l *lint) addExpected(path string, d *Definition, t *Test, expect map[string]any) {
	if len(expect) > 0 && !slices.ContainsFunc(d.Outputs, func(o Output) bool { return o.Values }) {
		l.add(path, "needs an output with values = true, because only returned values can be compared")
	}
	if len(expect) > MaxReturned {
		l.add(path, "a code can return at most %d values", MaxReturned)
		return
	}
	for _, name := range sortedKeys(expect) {
		key, e, v := path+"."+name, Expected{Name: name}, expect[name]
		if table, isTable := v.(map[string]any); isTable {
			for _, other := range sortedKeys(table) {
				if other != "value" && other != "tolerance" {
					l.add(key+"."+other, "unknown key; allowed: value, tolerance")
				}
			}
			if table["tolerance"] != nil {
				e.Tolerance, _ = l.plainText(key+".tolerance", table["tolerance"])
				if margin := e.margin(new(big.Rat)); margin == nil || e.Tolerance == "" || e.Tolerance[0] == '-' {
					l.add(key+".tolerance", `must be a non-negative number, or a percentage such as "0.5%%"`)
				}
			}
			key, v = key+".value", table["value"]
		}

		var ok bool
		e.Value, ok = l.plainText(key, v)
		switch v.(type) {
		case int64, float64:
			e.IsNumber = true
		}
		switch {
		case !ok:
			l.add(key, "must be a number, a text in quotes, true or false, or { value = …, tolerance = … }")
		case e.IsNumber && exactNumber(e.Value) == nil:
			l.add(key, "must be a finite number")
		case !e.IsNumber && e.Tolerance != "":
			l.add(key, "must be a number, without quotes, because it has a tolerance")
		}
		t.Expect = append(t.Expect, e)
	}
}

// decimalPattern limits the exponent, because all digits of a number are computed.
var decimalPattern = lazyregexp.New(`^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?0*[0-9]{1,3})?$`)

// exactNumber reads a number with all its digits, so that 1.1 is within 1 ± 0.1. It returns nil for other texts.
func exactNumber(text string) *big.Rat {
	if !decimalPattern.MatchString(text) {
		return nil
	}
	n, _ := new(big.Rat).SetString(text)
	return n
}

// margin returns by how much a returned number may differ from the expected one; nil if the tolerance is not valid.
func (e *Expected) margin(expected *big.Rat) *big.Rat {
	if e.Tolerance == "" {
		return new(big.Rat)
	}
	number, isShare := strings.CutSuffix(e.Tolerance, "%")
	margin := exactNumber(strings.TrimSpace(number))
	if margin != nil && isShare {
		margin.Abs(margin.Mul(margin, expected)).Quo(margin, big.NewRat(100, 1))
	}
	return margin
}

func (e *Expected) matches(text string) bool {
	if !e.IsNumber {
		return text == e.Value
	}
	got, expected := exactNumber(text), exactNumber(e.Value)
	return got != nil && got.Abs(got.Sub(got, expected)).Cmp(e.margin(expected)) <= 0
}

// Differences returns how the values that a code has returned, by name, differ from the expected ones, or "".
func (t *Test) Differences(returned map[string]string) string {
	var all []string
	for _, e := range t.Expect {
		got, isReturned := returned[e.Name]
		if isReturned && e.matches(got) {
			continue
		}
		expected := clip(e.Value)
		if e.Tolerance != "" {
			expected += " ± " + e.Tolerance
		}
		if got == "" {
			got = "missing"
		}
		all = append(all, fmt.Sprintf("%s is %s, but the author expects %s", e.Name, clip(got), expected))
	}
	return strings.Join(all, "; ")
}
