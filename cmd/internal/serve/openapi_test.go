package serve

import (
	"net/http"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

func TestDescriptionFitsRequestsAndAnswers(t *testing.T) {
	w := newWorld(t, nil)
	parse := func(text string) any {
		v, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
		if err != nil {
			t.Fatalf("%v: %s", err, text)
		}
		return v
	}
	document := parse(w.call(http.MethodGet, "/openapi.json", "", "Authorization", "").body)
	if paths, _ := document.(object)["paths"].(object); len(paths) != len(w.server.routes) {
		t.Errorf("want %d paths, got %v", len(w.server.routes), paths)
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("urn:serve", document); err != nil {
		t.Fatal(err)
	}
	const request, problem = "/post/requestBody/content/application~1json", "/post/responses/default/content/application~1problem+json"
	for _, c := range []struct {
		at, text string
		fits     bool
	}{
		{"records" + request, `{"text":"a","subject":"b"}`, true},
		{"records" + request, `{"file":{"name":"a","size":0,"sha256":"` + strings.Repeat("a", 64) + `"}}`, true},
		{"records" + request, `{"txt":"a"}`, false},
		{"records" + problem, w.post("k", "{}").body, true},
		{"items" + request, `{"text":"a"}`, true},
		{"items" + request, `{"text":"a","subject":"b"}`, false},
		{"items" + problem, w.postItem("{}").body, true},
		{"items/post/responses/200/content/application~1json", w.postItem(`{"text":"a"}`).body, true},
	} {
		if err := compiler.MustCompile("urn:serve#/paths/~1v1~1" + c.at + "/schema").Validate(parse(c.text)); (err == nil) != c.fits {
			t.Errorf("%s: got %v", c.text, err)
		}
	}
}
