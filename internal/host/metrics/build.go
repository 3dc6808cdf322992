package metrics

import "runtime/debug"

// module is the path of this module.
const module = "github.com/dynamo-kv/dynamo"

// Build identifies the program that runs the node.
type Build struct {
	Version  string // version of this module
	Revision string // commit of the source; empty if unknown
	Go       string // version of Go
}

// ReadBuild returns the Build of this program.
func ReadBuild() Build {
	b := Build{Version: "(devel)"}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	b.Go = info.GoVersion
	if info.Main.Path == module {
		if info.Main.Version != "" {
			b.Version = info.Main.Version
		}
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				b.Revision = s.Value
			}
		}
		return b
	}
	for _, d := range info.Deps { // another program embeds the node
		if d.Path == module {
			b.Version = d.Version
		}
	}
	return b
}

func buildFamilies(r *Reading) []family {
	return []family{
		gauges("build_info", "Always 1; the labels describe the program.",
			[]string{"version", "revision", "goversion"}, func(emit emitValue) {
				emit(1, r.Build.Version, r.Build.Revision, r.Build.Go)
			}),
	}
}
