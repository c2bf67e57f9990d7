package jsonapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// TestPiecesBelongToTheirUser: neither the hash of a held file nor the id of an upload serves another user.
func TestPiecesBelongToTheirUser(t *testing.T) {
	w := coordtest.NewWorld(t)
	send := func(token string, status int, route, kind, body string, header http.Header) string {
		t.Helper()
		method, path, _ := strings.Cut(route, " ")
		return w.Want(status, w.Do(coordtest.Request{
			Method: method, Path: userapi.APIPrefix + path, Token: token, Type: kind, Body: strings.NewReader(body), Header: header,
		})).Text()
	}

	sum := coordtest.MainOutput("a file").SHA256()
	send(coordtest.Alice, 204, "PUT /sweeps/held/files/"+sum, "", "a file", nil)
	submit := func(token string, status int, line string) {
		t.Helper()
		const part = "--b\r\nContent-Disposition: form-data; name="
		send(token, status, "POST /jobs", "multipart/form-data; boundary=b", part+"request\r\n\r\n"+`{"definition":"probe"}`+
			"\r\n"+part+"input; filename=night\r\nContent-Type: "+userapi.UploadType+"\r\n\r\nfolder:held\n"+line+"\r\n--b--", nil)
	}
	submit(coordtest.Bob, 409, sum+" 6 a")
	submit(coordtest.Alice, 409, sum+" 5 a")
	submit(coordtest.Alice, 400, sum+" 6 ../a")
	submit(coordtest.Alice, 201, sum+" 6 a b\n- 0 empty/")

	const rest = `"definition":"probe"}`
	length := http.Header{userapi.UploadLengthHeader: {fmt.Sprint(len(rest))}}
	var upload userapi.ResumableUpload
	begun := send(coordtest.Alice, 201, "POST /uploads", userapi.PieceType, rest, length)
	if err := json.Unmarshal([]byte(begun), &upload); err != nil {
		t.Fatal(err)
	}
	send(coordtest.Bob, 409, "POST /jobs", "application/json", "{", http.Header{userapi.RestHeader: {upload.ID}})
	send(coordtest.Alice, 201, "POST /jobs", "application/json", "{", http.Header{userapi.RestHeader: {upload.ID}})
	send(coordtest.Alice, 404, "GET /uploads/"+upload.ID, "", "", nil)
	send(coordtest.Alice, 204, "DELETE /uploads/folder-1", "", "", nil)
	submit(coordtest.Alice, 400, "no hash")

	length.Set("Upload-Concat", "partial")
	w.WantWords(send(coordtest.Alice, 400, "POST /uploads", "", "", length), "Upload-Concat is not supported")
}
