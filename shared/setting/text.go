package setting

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"consort/shared/config"
	"consort/shared/uws"
	"consort/shared/value"
)

// access reads and writes one field of Values as the values of a field of UWS.
type access struct {
	many bool
	get  func(*Values) []string
	set  func(*Values, []string) error // with at least one text
}

func one[T any](field func(*Values) **T, parse func(string) (T, error), format func(T) string) access {
	return access{
		get: func(v *Values) []string {
			if p := *field(v); p != nil {
				return []string{format(*p)}
			}
			return nil
		},
		set: func(v *Values, texts []string) error {
			parsed, err := parse(texts[0])
			if err == nil {
				*field(v) = &parsed
			}
			return err
		},
	}
}

func list(field func(*Values) *[]string) access {
	return access{
		many: true,
		get:  func(v *Values) []string { return *field(v) },
		set: func(v *Values, texts []string) error {
			*field(v) = texts
			return nil
		},
	}
}

// Many reports whether the setting can have several values.
func (s *Setting) Many() bool { return s.many }

// Texts returns the setting as values of its field of UWS; none if it is not given. Flags and the form read them too.
func (s *Setting) Texts(v *Values) []string { return s.get(v) }

// Set reads the values of the setting's field of UWS. Without values it does nothing.
func (s *Setting) Set(v *Values, texts []string) error {
	switch {
	case len(texts) == 0:
		return nil
	case len(texts) > 1 && !s.many:
		return fmt.Errorf("%s is given more than once", s.Field)
	}
	return s.set(v, texts)
}

// SetTyped reads what a person typed for a flag or into the form. An empty text leaves the setting not given. Errors do
// not name the setting.
func (s *Setting) SetTyped(v *Values, text string) (err error) {
	if text == "" {
		return nil
	}
	texts := []string{text}
	if s.typed != nil {
		if texts, err = s.typed(text); err != nil {
			return err
		}
	}
	return s.Set(v, texts)
}

// Take reads all settings from the fields of a request. take returns the values of one field.
func Take(take func(field string) []string) (Values, error) {
	var v Values
	for _, s := range All {
		if err := s.Set(&v, take(s.Field)); err != nil {
			return Values{}, err
		}
	}
	return v, nil
}

// CheckFields refuses a field that is not that of a setting.
func CheckFields(fields map[string][]string) error {
	for field := range fields {
		if Find(field) == nil {
			return fmt.Errorf("unknown setting %.64q; the settings are %s", field, strings.Join(Fields(), ", "))
		}
	}
	return nil
}

// NotifyNone is the value of NotifyField for no notice.
const NotifyNone = "none"

// ParseNotify returns the stored value for NotifyField: "" for none. It does not check the value.
func ParseNotify(text string) string {
	text = strings.ToLower(strings.TrimSpace(text))
	if text == NotifyNone {
		return ""
	}
	return text
}

// ParsePriority reads the value of PriorityField. It does not check the limits.
func ParsePriority(text string) (int32, error) {
	n, err := value.ParseWhole(text, 32)
	if err != nil {
		return 0, fmt.Errorf("%s must be a whole number", PriorityField)
	}
	return int32(n), nil
}

func parseMoreMemory(text string) (bool, error) {
	on, err := value.ParseBoolean(text)
	if err != nil {
		return false, fmt.Errorf("%s must be true or false", MoreMemoryField)
	}
	return on, nil
}

func parseRunLimit(text string) (int64, error) {
	seconds, err := uws.ParseExecutionDuration(text)
	return int64(seconds), err
}

func asIs(text string) string { return text }

func infallible(parse func(string) string) func(string) (string, error) {
	return func(text string) (string, error) { return parse(text), nil }
}

func formatWhole[T int32 | int64](n T) string { return strconv.FormatInt(int64(n), 10) }

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// typedRunLimit rounds up to the whole seconds of UWS. It refuses 0, which means "no limit" there.
func typedRunLimit(text string) ([]string, error) {
	d, err := config.ParseSeconds(text)
	if err != nil {
		return nil, err
	}
	if d <= 0 {
		return nil, errors.New("must be greater than zero")
	}
	return []string{formatWhole(uws.Seconds(d.Std()))}, nil
}

func typedTime(text string) ([]string, error) {
	_, err := value.ParseTime(text)
	return []string{text}, err
}

// typedPriority leaves out the default.
func typedPriority(text string) ([]string, error) {
	n, err := value.ParseWhole(text, 32)
	if err != nil || n == 0 {
		return nil, err
	}
	return []string{text}, nil
}

// typedNames splits at blanks and commas.
func typedNames(text string) ([]string, error) {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }), nil
}
