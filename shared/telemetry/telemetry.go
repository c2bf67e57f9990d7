// Package telemetry creates structured loggers and returns the version of the build. Text from users cannot forge a log
// line. Metrics and health checks are in the subpackage metrics.
//
// There is no global logger: loggers are passed in configurations.
package telemetry

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// SafeLength is the maximum length of a value that Safe returns, in characters.
const SafeLength = 256

// maxValueLength limits every other value, such as the text of an error, in characters.
const maxValueLength = 4096

// Formats of NewLogger.
const (
	FormatText = "text"
	FormatJSON = "json"
)

// NewLogger returns a logger that writes one line for each record to w. format is FormatText or FormatJSON. Records
// include the attributes that With added to the context. Invisible characters in values, such as control and
// bidirectional ones, are escaped, and long values are cut.
func NewLogger(w io.Writer, format string, level slog.Leveler) (*slog.Logger, error) {
	options := &slog.HandlerOptions{Level: level}
	switch format {
	case FormatText: // slog's text handler escapes all invisible characters but one
		options.ReplaceAttr = func(_ []string, a slog.Attr) slog.Attr { return cleanAttr(a, escapeDelete) }
		return slog.New(&contextHandler{slog.NewTextHandler(w, options)}), nil
	case FormatJSON: // slog's JSON handler escapes only what JSON requires
		options.ReplaceAttr = func(_ []string, a slog.Attr) slog.Attr { return cleanAttr(a, escape) }
		return slog.New(&contextHandler{slog.NewJSONHandler(w, options)}), nil
	}
	return nil, fmt.Errorf("unknown log format %q; supported: %s, %s", format, FormatText, FormatJSON)
}

// cleanAttr cuts and escapes a value that may contain text from users or sites. Values of other types become strings.
func cleanAttr(a slog.Attr, escape func(string) string) slog.Attr {
	switch a.Value.Kind() {
	case slog.KindString:
		a.Value = slog.StringValue(escape(cut(a.Value.String(), maxValueLength)))
	case slog.KindAny:
		switch v := a.Value.Any().(type) {
		case slog.Level, *slog.Source: // made by slog, without text from users
		case error:
			a.Value = slog.StringValue(escape(cut(v.Error(), maxValueLength)))
		default:
			a.Value = slog.StringValue(escape(cut(fmt.Sprintf("%+v", v), maxValueLength)))
		}
	}
	return a
}

// escape replaces characters that are invisible or change the direction of text by Go's escape sequences.
func escape(s string) string {
	if strings.IndexFunc(s, unprintable) < 0 {
		return s
	}
	var b strings.Builder
	for _, c := range s {
		if unprintable(c) && c != '\n' && c != '\t' && c != '\r' { // the JSON handler writes these as \n, \t and \r
			q := strconv.QuoteRuneToASCII(c)
			b.WriteString(q[1 : len(q)-1])
			continue
		}
		b.WriteRune(c)
	}
	return b.String()
}

// escapeDelete escapes DEL, the one control character that slog's text handler does not escape.
func escapeDelete(s string) string { return strings.ReplaceAll(s, "\x7f", `\x7f`) }

func unprintable(c rune) bool { return !unicode.IsPrint(c) }

// Safe returns a log value for text from a user or a site: valid UTF-8, cut to SafeLength characters. The logger
// escapes it.
func Safe(s string) slog.Value { return slog.StringValue(cut(s, SafeLength)) }

// cut shortens s to n characters and appends how many bytes were removed.
func cut(s string, n int) string {
	if len(s) <= n {
		return strings.ToValidUTF8(s, string(utf8.RuneError))
	}
	end, count := len(s), 0
	for i := range s { // at most n steps, however long s is
		if count == n {
			end = i
			break
		}
		count++
	}
	short := strings.ToValidUTF8(s[:end], string(utf8.RuneError))
	if end == len(s) {
		return short
	}
	return fmt.Sprintf("%s… (%d bytes more)", short, len(s)-end)
}

type requestKey struct{}

// WithRequest returns a context whose log records contain the id of the request being served.
func WithRequest(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, requestKey{}, id)
}

// contextHandler adds the id of the context's request to records.
type contextHandler struct{ slog.Handler }

func (h *contextHandler) Handle(ctx context.Context, r slog.Record) error {
	if id, ok := ctx.Value(requestKey{}).(string); ok {
		r = r.Clone()
		r.AddAttrs(slog.Any("request", Safe(id)))
	}
	return h.Handler.Handle(ctx, r)
}

func (h *contextHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &contextHandler{h.Handler.WithAttrs(attrs)}
}

func (h *contextHandler) WithGroup(name string) slog.Handler {
	return &contextHandler{h.Handler.WithGroup(name)}
}
