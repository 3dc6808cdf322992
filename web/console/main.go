package main

import (
	"fmt"
	"os"
	"slices"

	"github.com/dynamo-kv/dynamo/web/bundle"
)

// assets is the folder that the server embeds.
const assets = "../../internal/server/console/assets"

func main() {
	files, err := build()
	if err == nil {
		err = files.Write(assets)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// build returns all files of the console.
func build() (bundle.Files, error) {
	files, err := bundle.Build("main.ts", "console")
	if err != nil {
		return nil, err
	}
	const generated = "/*! Generated from web/console by make web. DO NOT EDIT. */\n"
	for name, content := range files {
		files[name] = slices.Concat([]byte(generated), content)
	}
	for _, name := range []string{"index.html", "icon.svg"} {
		if files[name], err = os.ReadFile(name); err != nil {
			return nil, err
		}
	}
	return files, nil
}
