package compat_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
)

// openAPI has the parts of an OpenAPI document on which clients depend.
type openAPI struct {
	Paths      map[string]map[string]operation
	Components struct{ Schemas map[string]*schema }
}

type operation struct {
	Parameters []struct {
		Name, In string
		Required bool
		Schema   *schema
	}
	RequestBody body
	Responses   map[string]body
	Security    []map[string]any
}

type body struct {
	Content map[string]struct{ Schema *schema }
}

type schema struct {
	Ref                  string `json:"$ref"`
	Type                 any    // a name or a list of names
	Enum                 []any
	Required             []string
	Items                *schema
	Properties           map[string]*schema
	AdditionalProperties json.RawMessage // a boolean or a schema
}

// listRoutes notes the routes of a node with their parameters and fields.
func (n *process) listRoutes() {
	var doc openAPI
	_, text := n.get("/openapi.json")
	check(n.t, json.Unmarshal([]byte(text), &doc))
	for path, methods := range doc.Paths {
		for method, op := range methods {
			doc.listOperation(n.facts, "route "+strings.ToUpper(method)+" "+path, op)
		}
	}
	for _, path := range []string{"/", "/docs", "/metrics", "/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/symbol"} {
		if status, _ := n.get(path); status == http.StatusOK {
			n.facts.add("route GET %s", path)
		}
	}
}

func (doc *openAPI) listOperation(f facts, route string, op operation) {
	f.add("%s", route)
	if len(op.Security) > 0 && !slices.ContainsFunc(op.Security, func(s map[string]any) bool { return len(s) == 0 }) {
		f.add("%s requires the token", route)
	}
	for _, p := range op.Parameters {
		doc.listSchema(f, route+" "+p.In+" "+p.Name, p.Schema, nil)
		if p.Required {
			f.add("%s requires %s", route, p.Name)
		}
	}
	for _, content := range op.RequestBody.Content {
		doc.listSchema(f, route+" body $", content.Schema, nil)
		for _, name := range doc.resolve(content.Schema).Required {
			f.add("%s requires $.%s", route, name)
		}
	}
	for status, response := range op.Responses {
		for mediaType, content := range response.Content {
			where := route + " " + status
			if mediaType == "application/problem+json" {
				where = "route error" // the same for all
			}
			f.add("%s %s", where, mediaType)
			doc.listSchema(f, where+" $", content.Schema, nil)
		}
	}
}

func (doc *openAPI) resolve(s *schema) *schema {
	switch {
	case s == nil:
		return &schema{}
	case s.Ref != "":
		return doc.Components.Schemas[path.Base(s.Ref)]
	}
	return s
}

// listSchema notes fields by their paths, because a client does not see the names of schemas.
func (doc *openAPI) listSchema(f facts, where string, s *schema, parents []*schema) {
	if s = doc.resolve(s); s.Type == nil || slices.Contains(parents, s) {
		return
	}
	parents = append(parents, s)
	for name := range strings.FieldsSeq(strings.Trim(fmt.Sprint(s.Type), "[]")) {
		if name != "null" {
			f.add("%s %s", where, name)
		}
	}
	for _, value := range s.Enum {
		f.add("%s = %v", where, value)
	}
	for name, property := range s.Properties {
		if doc.resolve(property).Type == nil {
			f.add("%s.%s any", where, name)
		}
		doc.listSchema(f, where+"."+name, property, parents)
	}
	doc.listSchema(f, where+"[]", s.Items, parents)
	if element := new(schema); json.Unmarshal(s.AdditionalProperties, element) == nil {
		doc.listSchema(f, where+"[]", element, parents)
	}
}

// listLabRoutes notes the routes that only the lab has. Their fields are those of exported Go types.
func (p *program) listLabRoutes() {
	lab := p.serve("lab --nodes 2 --interval 1s")
	for _, route := range [][2]string{{"GET", "/v1/lab"}, {"POST", "/v1/lab/{action}"}} {
		if status, _ := request(p.t, route[0], lab.url+route[1], ""); status == http.StatusOK || status == http.StatusUnprocessableEntity {
			p.facts.add("route %s %s", route[0], route[1])
		}
	}
	lab.stop()
}
