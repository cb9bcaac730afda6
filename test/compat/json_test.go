package compat_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// walk calls visit for each value in a sequence of JSON texts, with a path such as "$.peers[0].id".
func walk(t *testing.T, text string, visit func(path string, value any)) {
	t.Helper()
	var descend func(string, any)
	descend = func(path string, value any) {
		visit(path, value)
		switch value := value.(type) {
		case map[string]any:
			for name, member := range value {
				descend(path+"."+name, member)
			}
		case []any:
			for i, element := range value {
				descend(fmt.Sprintf("%s[%d]", path, i), element)
			}
		}
	}
	dec := json.NewDecoder(strings.NewReader(text))
	dec.UseNumber()
	for dec.More() {
		var value any
		if err := dec.Decode(&value); err != nil {
			t.Fatalf("want JSON, got %v: %s", err, text)
		}
		descend("$", value)
	}
}

// values returns the values of a JSON text by their paths. Of an array it has the length too.
func values(t *testing.T, text string) map[string]string {
	t.Helper()
	all := map[string]string{}
	walk(t, text, func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
		case []any:
			all[path] = fmt.Sprintf("%d elements", len(value))
		default:
			all[path] = fmt.Sprint(value)
		}
	})
	return all
}

// index matches what selects an element of an array, or of a map by address.
var index = regexp.MustCompile(`\[\d+\]|\.12D3KooW\w+`)

// fieldTypes returns the path and the type of each value that is not null.
func fieldTypes(t *testing.T, text string) facts {
	t.Helper()
	all := facts{}
	walk(t, text, func(path string, value any) {
		path = index.ReplaceAllString(path, "[]")
		switch value.(type) {
		case map[string]any:
			all.add("%s object", path)
		case []any:
			all.add("%s array", path)
		case json.Number:
			all.add("%s number", path)
		case string:
			all.add("%s string", path)
		case bool:
			all.add("%s boolean", path)
		}
	})
	return all
}
