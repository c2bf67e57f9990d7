package prov

import (
	"strconv"

	"consort/shared/lazyregexp"
)

// xsdPatterns are the forms of texts of the datatypes of XML Schema (part 2, section 3) that PROV-XML marks with
// xsi:type, because validators check them. They may be narrower than the standard: a text that does not match only
// loses its xsi:type.
var xsdPatterns = map[string]*lazyregexp.Regexp{
	"boolean":            lazyregexp.New(`^(true|false|0|1)$`),
	"decimal":            lazyregexp.New(`^[+-]?([0-9]+(\.[0-9]*)?|\.[0-9]+)$`),
	"float":              floatPattern,
	"double":             floatPattern,
	"integer":            lazyregexp.New(`^[+-]?[0-9]+$`),
	"nonNegativeInteger": lazyregexp.New(`^[+]?[0-9]+$`),
	"positiveInteger":    lazyregexp.New(`^[+]?0*[1-9][0-9]*$`),
	"nonPositiveInteger": lazyregexp.New(`^(-[0-9]+|0+)$`),
	"negativeInteger":    lazyregexp.New(`^-0*[1-9][0-9]*$`),
	"dateTime": lazyregexp.New(`^[0-9]{4}-[0-9]{2}-[0-9]{2}` +
		`T[0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]{1,9})?(Z|[+-](0[0-9]|1[0-3]):[0-5][0-9])?$`),
	"anyURI": lazyregexp.New(`^[A-Za-z][A-Za-z0-9+.-]*:(//[A-Za-z0-9.-]+(:[0-9]{1,5})?(/` + uriPart + `)?|` +
		`(/?` + uriChar + uriPart + `)?)(\?` + uriPart + `)?(#` + uriPart + `)?$`),
	"token":            lazyregexp.New(`^([^\t\n\r ]+( [^\t\n\r ]+)*)?$`),
	"normalizedString": lazyregexp.New(`^[^\t\n\r]*$`),
}

var floatPattern = lazyregexp.New(`^([+-]?([0-9]+(\.[0-9]*)?|\.[0-9]+)([eE][+-]?[0-9]+)?|-?INF|NaN)$`)

const (
	// uriChar is pchar of RFC 3986 without percent-encoding, uriPart a path with it.
	uriChar = `[A-Za-z0-9._~!$&'()*+,;=:@-]`
	uriPart = `([A-Za-z0-9._~!$&'()*+,;=:@/-]|%[0-9A-Fa-f]{2})*`
)

// xsdBits are the sizes of the bounded integer types. Negative sizes are those of unsigned types.
var xsdBits = map[string]int{
	"byte": 8, "short": 16, "int": 32, "long": 64,
	"unsignedByte": -8, "unsignedShort": -16, "unsignedInt": -32, "unsignedLong": -64,
}

// xsdValid reports whether a text certainly is a literal of a datatype of XML Schema.
func xsdValid(text string, datatype QName) bool {
	if datatype.Prefix != "xsd" {
		return false
	}
	if bits := xsdBits[datatype.Local]; bits > 0 {
		_, err := strconv.ParseInt(text, 10, bits)
		return err == nil
	} else if bits < 0 {
		_, err := strconv.ParseUint(text, 10, -bits)
		return err == nil
	}
	if pattern := xsdPatterns[datatype.Local]; pattern == nil || !pattern.MatchString(text) {
		return false
	}
	if datatype.Local == "dateTime" {
		_, err := parseTime(text)
		return err == nil
	}
	return true
}
