package kubeadm

import (
	"maps"
	"slices"
	"strings"
)

// section is a component's section in a ClusterConfiguration.
type section struct {
	fields map[string]any
	isOld  bool // up to v1beta3: it can have each flag only once, and no environment variables
}

func newSection(config map[string]any, component string) section {
	version, _ := config["apiVersion"].(string)
	s := section{config, slices.Contains([]string{"v1beta1", "v1beta2", "v1beta3"}, version[strings.LastIndex(version, "/")+1:])}
	for _, name := range sections[component] {
		inner, is := s.fields[name].(map[string]any)
		if !is {
			inner = map[string]any{}
			s.fields[name] = inner
		}
		s.fields = inner
	}
	return s
}

// dropFlags removes the flags for which drop returns true.
func (s section) dropFlags(drop func(flag) bool) {
	text := func(value any) string {
		text, _ := value.(string)
		return text
	}

	if args, is := s.fields["extraArgs"].(map[string]any); is {
		for _, name := range slices.Sorted(maps.Keys(args)) {
			if drop(flag{name, text(args[name])}) {
				delete(args, name)
			}
		}
	}

	if args, is := s.fields["extraArgs"].([]any); is {
		s.fields["extraArgs"] = slices.DeleteFunc(args, func(item any) bool {
			fields, is := item.(map[string]any)
			return is && drop(flag{text(fields["name"]), text(fields["value"])})
		})
	}
}

func (s section) addFlag(f flag) {
	if !s.isOld {
		s.fields["extraArgs"] = append(s.items("extraArgs"), map[string]any{"name": f.name, "value": f.value})
		return
	}
	args, is := s.fields["extraArgs"].(map[string]any)
	if !is {
		args = map[string]any{}
		s.fields["extraArgs"] = args
	}
	args[f.name] = f.value
}

func (s section) items(list string) []any {
	items, _ := s.fields[list].([]any)
	return items
}

// put adds an item to a list. It replaces an item with the same name.
func (s section) put(list string, item map[string]any) {
	others := slices.DeleteFunc(s.items(list), func(other any) bool {
		fields, is := other.(map[string]any)
		return is && fields["name"] == item["name"]
	})
	s.fields[list] = append(others, item)
}
