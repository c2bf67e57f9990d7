package prov

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
	"unique"

	"consort/shared/lazyregexp"
)

// Attr is one attribute of a statement. Several attributes may have the same name.
type Attr struct {
	Name  QName
	Value Value
}

// Value is a literal of PROV: a text with a datatype or a language. Make one with String, LangString, Int, Long,
// Double, Boolean, DateTime, AnyURI, Name or Typed. Values are comparable with ==.
type Value struct {
	text string
	kind unique.Handle[valueKind] // a graph can have a million values, and they have few kinds
}

type valueKind struct {
	typ  QName
	lang string
}

func kindOf(datatype QName) unique.Handle[valueKind] { return unique.Make(valueKind{typ: datatype}) }

// The most common kinds, which are looked up only once.
var kindString, kindName, kindLong = kindOf(typeString), kindOf(typeQualifiedName), kindOf(xsdTerm("long"))

func (v Value) kindOrZero() valueKind {
	if v.kind == (unique.Handle[valueKind]{}) {
		return valueKind{}
	}
	return v.kind.Value()
}

// langTag matches LANGTAG of PROV-N without its '@'.
var langTag = lazyregexp.New(`^[a-zA-Z]+(-[a-zA-Z0-9]+)*$`)

// String makes a plain string. Bytes that are not UTF-8 become U+FFFD, because no serialisation can contain them.
func String(s string) Value { return Value{text: validUTF8(s), kind: kindString} }

// LangString makes a string in the language of a tag such as "en" or "pt-BR".
func LangString(s, lang string) Value {
	return Value{text: validUTF8(s), kind: unique.Make(valueKind{typeLangString, lang})}
}

// Int makes an xsd:int.
func Int(n int32) Value {
	return Value{text: strconv.FormatInt(int64(n), 10), kind: kindOf(xsdTerm("int"))}
}

// Long makes an xsd:long.
func Long(n int64) Value { return Value{text: strconv.FormatInt(n, 10), kind: kindLong} }

// Boolean makes an xsd:boolean.
func Boolean(b bool) Value {
	return Value{text: strconv.FormatBool(b), kind: kindOf(xsdTerm("boolean"))}
}

// Double makes an xsd:double, with the spelling of XML Schema for NaN and the infinities.
func Double(f float64) Value {
	text := strconv.FormatFloat(f, 'g', -1, 64)
	switch {
	case math.IsInf(f, 1):
		text = "INF"
	case math.IsInf(f, -1):
		text = "-INF"
	}
	return Value{text: text, kind: kindOf(xsdTerm("double"))}
}

// DateTime makes an xsd:dateTime in UTC.
func DateTime(t time.Time) Value {
	return Value{text: formatTime(t), kind: kindOf(xsdTerm("dateTime"))}
}

// AnyURI makes an xsd:anyURI.
func AnyURI(s string) Value { return Value{text: validUTF8(s), kind: kindOf(xsdTerm("anyURI"))} }

// Name makes a qualified name used as a value, such as the class in prov:type.
func Name(q QName) Value { return Value{text: q.String(), kind: kindName} }

// Typed makes a literal of any datatype from its text, which is not checked.
func Typed(text string, datatype QName) Value {
	return Value{text: validUTF8(text), kind: kindOf(datatype)}
}

// Text returns the text of the literal.
func (v Value) Text() string { return v.text }

// Lang returns the language tag, or "".
func (v Value) Lang() string { return v.kindOrZero().lang }

// Type returns the datatype: xsd:string for a plain string, prov:InternationalizedString for one with a language,
// prov:QUALIFIED_NAME for a qualified name.
func (v Value) Type() QName { return v.kindOrZero().typ }

// QName returns the qualified name that v is, if it is one.
func (v Value) QName() (QName, bool) {
	if v.Type() != typeQualifiedName {
		return QName{}, false
	}
	q, err := ParseQName(v.text)
	return q, err == nil
}

// validate checks whether v fits into a graph, whose prefixes the function declared checks.
func (v Value) validate(declared func(QName) error) error {
	if v.Type().IsZero() {
		return fmt.Errorf("%w: a value without a datatype", ErrStatement)
	}
	if (v.Lang() != "") != (v.Type() == typeLangString) || v.Lang() != "" && !langTag.MatchString(v.Lang()) {
		return fmt.Errorf("%w: invalid language tag %.40q", ErrStatement, v.Lang())
	}
	if v.Type() == typeQualifiedName {
		q, err := ParseQName(v.text)
		if err != nil {
			return err
		}
		return declared(q)
	}
	return declared(v.Type())
}

func validUTF8(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}

// formatTime formats a time as all serialisations do: in UTC with Z, and with its fraction of a second.
func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// parseTime reads an xsd:dateTime of the years 1 to 9999. A time without a zone is taken as UTC, as other provenance
// tools do.
func parseTime(s string) (time.Time, error) {
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05.999999999"} {
		if t, err := time.Parse(layout, s); err == nil && validTime(t) {
			return t.UTC(), nil
		}
	}
	return time.Time{}, fmt.Errorf("%w: %.60q is not an xsd:dateTime", ErrSyntax, s)
}

// validTime reports whether t can be written. The zero time means "not given".
func validTime(t time.Time) bool {
	t = t.UTC()
	return !t.IsZero() && t.Year() >= 1 && t.Year() <= 9999
}
