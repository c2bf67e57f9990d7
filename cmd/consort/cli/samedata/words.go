package samedata

import (
	"math"
	"strconv"
	"strings"
)

const separators = " \t\r\n,;|=:()[]{}<>&$\"'\\"

func isDigit(b byte) bool { return b >= '0' && b <= '9' }

// cutWord returns the first word or separator of a text. A time such as 10:00:01.5 is one word.
func cutWord(text string) (word, rest string) {
	for i := range len(text) {
		if strings.IndexByte(separators, text[i]) < 0 {
			continue
		}
		if i == 0 {
			return text[:1], text[1:]
		}
		beforeDigit := i+1 < len(text) && isDigit(text[i+1])
		if text[i] != ':' || !isDigit(text[i-1]) || !beforeDigit {
			return text[:i], text[i:]
		}
	}
	return text, ""
}

var fortranExponent = strings.NewReplacer("D", "e", "d", "e", "E", "e")

func parseNumber(word string) (_ number, ok bool) {
	if n, err := strconv.ParseInt(word, 10, 64); err == nil {
		return whole(n), true
	}
	if word == "-nan" { // of C
		return double(math.NaN()), true
	}
	word = fortranExponent.Replace(word)
	x, err := strconv.ParseFloat(word, 64)
	if err != nil {
		return number{}, false
	}

	n := double(x)
	digits, _, hasExponent := strings.Cut(strings.TrimLeft(word, "+-"), "e")
	switch {
	case strings.Trim(word, "+-0123456789") == "":
		n.isWhole = true
	case hasExponent && len(digits) < 15 && math.Abs(x) >= math.Pow10(len(digits)-1): // 1.25e+10 is rounded
		n.isWhole = false
	}
	return n, true
}

// compareWords notes the numbers that differ in two texts, and reports whether all else is equal. Blanks may change only
// to make room for longer numbers.
func (c *comparer) compareWords(p, q string) (onlyNumbers bool) {
	if p == q {
		return true
	}

	found := c.gaps
	onlyNumbers = true
	room := 0
	for p != "" || q != "" {
		var a, b string
		restP := strings.TrimLeft(p, " ")
		restQ := strings.TrimLeft(q, " ")
		room -= distance(len(p)-len(restP), len(q)-len(restQ))
		a, p = cutWord(restP)
		b, q = cutWord(restQ)
		if a == b {
			continue
		}
		if a == "" || b == "" { // the numbers may have no partners
			return false
		}

		x, okX := parseNumber(a)
		y, okY := parseNumber(b)
		if okX && okY {
			found.add(x, y)
			room += distance(len(a), len(b))
		} else {
			onlyNumbers = false
		}
	}
	c.gaps = found
	return onlyNumbers && room >= 0
}

func distance(a, b int) int { return max(a-b, b-a) }
