package userapi

import (
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net/textproto"
	"net/url"
	"slices"
	"strings"

	"consort/shared/filelist"
)

// form is the body of a POST request. It consists of parts, texts and files, which can be read again for each try.
type form struct {
	contentType string
	length      int64
	fieldBytes  int64 // in front of the files
	parts       []func() io.Reader
}

func (f *form) add(open func() io.Reader, size int64) {
	f.parts = append(f.parts, open)
	f.length += size
}

func (f *form) reader() io.Reader {
	readers := make([]io.Reader, len(f.parts))
	for i, open := range f.parts {
		readers[i] = open()
	}
	return io.MultiReader(readers...)
}

func newForm(s *Submission) (*form, error) {
	fields := slices.Concat(s.Fields, settingFields(s.allSettings()))
	if s.Sources != "" {
		fields = append(fields, Field{SourcesField, s.Sources})
	}
	if !s.Draft {
		fields = append(fields, Field{"PHASE", "RUN"})
	}
	if s.AllowRetracted {
		fields = append(fields, Field{AllowRetractedField, "true"})
	}
	if s.ProjectChecked {
		fields = append(fields, Field{ProjectCheckedField, "true"})
	}
	if s.Reuse {
		fields = append(fields, Field{"REUSE", "true"})
	}
	if len(s.Uploads) > 0 {
		return multipartForm(fields, s.Uploads)
	}

	values := url.Values{}
	for _, f := range fields {
		values.Add(f.Name, f.Value)
	}
	return textForm(values), nil
}

func textForm(values url.Values) *form {
	f := &form{contentType: "application/x-www-form-urlencoded"}
	text := values.Encode()
	f.add(func() io.Reader { return strings.NewReader(text) }, int64(len(text)))
	return f
}

func multipartForm(fields []Field, uploads []Upload) (*form, error) {
	var buf bytes.Buffer
	w := multipart.NewWriter(&buf)
	f := &form{contentType: w.FormDataContentType()}
	flush := func() {
		text := bytes.Clone(buf.Bytes())
		buf.Reset()
		f.add(func() io.Reader { return bytes.NewReader(text) }, int64(len(text)))
	}

	for _, field := range fields {
		if err := w.WriteField(field.Name, field.Value); err != nil {
			return nil, fmt.Errorf("write field %s: %w", field.Name, err)
		}
	}
	f.fieldBytes = int64(buf.Len())

	for _, u := range uploads {
		header := textproto.MIMEHeader{}
		header.Set("Content-Disposition", multipart.FileContentDisposition(u.Input, u.FileName))
		header.Set("Content-Type", "application/octet-stream")
		if u.IsFolder() {
			header.Set("Content-Type", filelist.TarType)
		} else if _, isSent := u.Content.(uploadID); isSent {
			header.Set("Content-Type", UploadType)
		}
		if _, err := w.CreatePart(header); err != nil {
			return nil, fmt.Errorf("write file %s: %w", u.FileName, err)
		}
		flush()
		f.add(func() io.Reader { return io.NewSectionReader(u.Content, 0, u.Size) }, u.Size)
	}

	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("end the form: %w", err)
	}
	flush()
	return f, nil
}
