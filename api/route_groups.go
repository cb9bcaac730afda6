package api

import "github.com/danielgtaylor/huma/v2"

// A routeGroup is the task that a route serves. The page /docs lists the groups in the order of these constants.
type routeGroup int

const (
	nodeRoutes routeGroup = iota
	submitRoutes
	recordRoutes
	chainRoutes
	accountRoutes
	validatorRoutes
	tokenRoutes
	memberRoutes
	maintenanceRoutes
)

var routeGroupTitles = [...]string{
	nodeRoutes:        "Check the node",
	submitRoutes:      "Submit and track transactions",
	recordRoutes:      "Find and prove records",
	chainRoutes:       "Read and follow the chain",
	accountRoutes:     "Look up accounts and organisations",
	validatorRoutes:   "Watch and upgrade validators",
	tokenRoutes:       "Manage reading tokens",
	memberRoutes:      "Admit and remove nodes",
	maintenanceRoutes: "Maintain the node",
}

// groupKey is where an operation's metadata has its routeGroup.
const groupKey = "group"

// groupsExtension is the field of the OpenAPI document that lists the groups. They are not tags, because generators
// make a class of each tag, so that tags would rename the classes of existing clients.
const groupsExtension = "x-groups"

// routeGroups has the ids of each group's operations, in the order in which they were added.
type routeGroups [len(routeGroupTitles)][]string

func (g *routeGroups) add(o *huma.Operation) {
	group := o.Metadata[groupKey].(routeGroup)
	g[group] = append(g[group], o.OperationID)
}

// describedGroup is an element of groupsExtension.
type describedGroup struct {
	Title      string   `json:"title"`
	Operations []string `json:"operations"`
}

func (g *routeGroups) describe() []describedGroup {
	var all []describedGroup
	for group, title := range routeGroupTitles {
		all = append(all, describedGroup{Title: title, Operations: g[group]})
	}
	return all
}
