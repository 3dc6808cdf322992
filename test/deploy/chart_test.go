package deploy

import (
	"context"
	"encoding/base64"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

// serviceMonitor has the fields that the chart uses of an object for the Prometheus operator.
type serviceMonitor struct {
	metav1.TypeMeta
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		JobLabel  string               `json:"jobLabel"`
		Selector  metav1.LabelSelector `json:"selector"`
		Endpoints []struct {
			Port     string `json:"port"`
			Interval string `json:"interval"`
		} `json:"endpoints"`
	} `json:"spec"`
}

// objects has the rendered objects of the chart.
type objects struct {
	set      appsv1.StatefulSet
	config   corev1.ConfigMap
	services map[string]*corev1.Service
	budget   *policyv1.PodDisruptionBudget // nil if there is none
	monitor  *serviceMonitor               // nil if there is none
	secret   *corev1.Secret                // nil if there is none
	test     corev1.Pod
	notes    string
}

// present is a Kubernetes cluster with a StatefulSet of so many pods. 0 means that there is none, and that the chart is installed.
type present struct {
	dynamic.NamespaceableResourceInterface
	pods              int64
	unready, outdated int64             // of these pods
	env               map[string]string // of the StatefulSet
	mounted           string            // its cluster secret
	secrets           map[string]string // the cluster secrets, by the names of their Secrets
	claims            []string
	isHidden          bool // the chart is rendered without the cluster, as by 'helm template' and Argo CD

	kind string // that the chart asks for
}

// generated is a cluster that the chart has installed with its defaults.
func generated(pods int64) present {
	return present{pods: pods, mounted: "kv-secret", secrets: map[string]string{"kv-secret": "a\n"}}
}

func (p present) GetClientFor(_, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	p.kind = kind
	return p, true, nil
}

func (p present) Namespace(string) dynamic.ResourceInterface { return p }

func (p present) Get(_ context.Context, name string, _ metav1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	switch text, found := p.secrets[name]; {
	case p.kind == "Secret" && found:
		return &unstructured.Unstructured{Object: map[string]any{"data": map[string]any{"secret": base64.StdEncoding.EncodeToString([]byte(text))}}}, nil
	case p.kind == "Secret" || p.pods == 0:
		return &unstructured.Unstructured{Object: map[string]any{}}, nil
	case name != "kv":
		return nil, errors.New("the chart asks for " + name)
	}
	var env, volumes []any
	for name, value := range p.env {
		env = append(env, map[string]any{"name": name, "value": value})
	}
	if p.mounted != "" {
		volumes = append(volumes, map[string]any{"name": "cluster", "secret": map[string]any{"secretName": p.mounted}})
	}
	pod := map[string]any{"spec": map[string]any{"containers": []any{map[string]any{"env": env}}, "volumes": volumes}}
	return &unstructured.Unstructured{Object: map[string]any{
		"spec":   map[string]any{"replicas": p.pods, "template": pod},
		"status": map[string]any{"replicas": p.pods, "readyReplicas": p.pods - p.unready, "updatedReplicas": p.pods - p.outdated},
	}}, nil
}

func (p present) List(context.Context, metav1.ListOptions) (*unstructured.UnstructuredList, error) {
	list := new(unstructured.UnstructuredList)
	for _, name := range p.claims {
		list.Items = append(list.Items, unstructured.Unstructured{Object: map[string]any{"metadata": map[string]any{"name": name}}})
	}
	return list, nil
}

// render renders the release "kv" in the namespace "db" with values in YAML.
func render(t *testing.T, values string, now present) (*objects, error) {
	t.Helper()
	return renderRelease(t, "kv", values, now)
}

func renderRelease(t *testing.T, release, values string, now present) (*objects, error) {
	t.Helper()
	chart, err := loader.LoadDir(files + "kubernetes")
	if err != nil {
		t.Fatal(err)
	}
	var given map[string]any
	if err := yaml.Unmarshal([]byte(values), &given); err != nil {
		t.Fatal(err)
	}
	all, err := util.ToRenderValues(chart, given, common.ReleaseOptions{Name: release, Namespace: "db", IsInstall: now.pods == 0, IsUpgrade: now.pods > 0}, nil)
	if err != nil {
		return nil, err
	}
	var rendered map[string]string
	if now.isHidden {
		rendered, err = engine.Render(chart, all)
	} else {
		rendered, err = engine.RenderWithClientProvider(chart, all, now)
	}
	if err != nil {
		return nil, err
	}
	out := &objects{services: map[string]*corev1.Service{}}
	for name, text := range rendered {
		if strings.HasSuffix(name, "NOTES.txt") {
			out.notes = text
			continue
		}
		for doc := range strings.SplitSeq(text, "\n---\n") {
			out.add(t, name, doc)
		}
	}
	return out, nil
}

// add decodes an object. Unknown fields are errors.
func (o *objects) add(t *testing.T, file, doc string) {
	t.Helper()
	var kind metav1.TypeMeta
	if err := yaml.Unmarshal([]byte(doc), &kind); err != nil {
		t.Fatalf("%s: %v\n%s", file, err, doc)
	}
	var into any
	switch kind.APIVersion + " " + kind.Kind {
	case " ": // it is turned off
		return
	case "apps/v1 StatefulSet":
		into = &o.set
	case "v1 Pod":
		into = &o.test
	case "v1 Secret":
		o.secret = new(corev1.Secret)
		into = o.secret
	case "v1 ConfigMap":
		into = &o.config
	case "v1 Service":
		s := new(corev1.Service)
		defer func() { o.services[s.Name] = s }()
		into = s
	case "policy/v1 PodDisruptionBudget":
		o.budget = new(policyv1.PodDisruptionBudget)
		into = o.budget
	case "monitoring.coreos.com/v1 ServiceMonitor":
		o.monitor = new(serviceMonitor)
		into = o.monitor
	default:
		t.Fatalf("%s has an unknown object: %+v", file, kind)
	}
	content, err := yaml.YAMLToJSONStrict([]byte(doc))
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	strict, err := json.UnmarshalStrict(content, into)
	if err := errors.Join(append(strict, err)...); err != nil {
		t.Errorf("%s: %v\n%s", file, err, doc)
	}
}

// environment returns the variables of the container in the pod kv-1, in the zone z1.
func (o *objects) environment(t *testing.T) (env []string, expand *strings.Replacer) {
	t.Helper()
	var pairs []string
	expand = strings.NewReplacer()
	for _, v := range o.container().Env {
		value := expand.Replace(v.Value)
		switch from := v.ValueFrom; {
		case from == nil:
		case from.FieldRef != nil:
			known := map[string]string{"metadata.name": "kv-1", "status.podIP": "10.0.0.7", "metadata.labels['topology.kubernetes.io/zone']": "z1"}
			value = known[from.FieldRef.FieldPath]
		case from.ConfigMapKeyRef != nil && from.ConfigMapKeyRef.Name == o.config.Name:
			value = o.config.Data[from.ConfigMapKeyRef.Key]
		}
		if value == "" {
			t.Errorf("the variable %s is empty", v.Name)
		}
		env, pairs = append(env, v.Name+"="+value), append(pairs, "$("+v.Name+")", value)
		expand = strings.NewReplacer(pairs...)
	}
	return env, expand
}

func (o *objects) container() *corev1.Container { return &o.set.Spec.Template.Spec.Containers[0] }

// settings returns the settings of the node in the pod kv-1.
func (o *objects) settings(t *testing.T) map[string]any {
	t.Helper()
	env, expand := o.environment(t)
	var args []string
	for _, arg := range o.container().Args {
		args = append(args, expand.Replace(arg))
	}
	return settings(t, env, args...)
}

const everything = `
image: registry.example/dynamo:1
nodes: 5
settings: {engine: lss, max-hint-bytes: 2147483648, room-low-share: 0.2, read-hedge: false, "n": 5, redis-conditions: "off", datacentre: "010"}
tlsSecret: tls-secret
usersSecret: users-secret
credentialsSecret: credentials-secret
encryptionSecret: encryption-secret
storage: {className: fast}
updateStrategy: RollingUpdate
serviceMonitor: {enabled: true, labels: {release: prometheus}}
imagePullSecrets: [{name: registry}]
podAnnotations: {example: "1"}
nodeSelector: {disk: ssd}
tolerations: [{key: database, operator: Exists}]
priorityClassName: high
`

// The objects are valid and fit together, and the program accepts the settings.
func TestChart(t *testing.T) {
	for name, values := range map[string]string{"defaults": "image: dynamo", "everything": everything} {
		t.Run(name, func(t *testing.T) {
			o, err := render(t, values, present{})
			if err != nil {
				t.Fatal(err)
			}
			o.checkNetwork(t)
			o.checkProbes(t)
			o.checkStorage(t)
			o.checkSelectors(t)
			o.checkTest(t)
			if p := o.set.Spec.PodManagementPolicy; p != appsv1.ParallelPodManagement {
				t.Errorf("the pods start with the policy %q, so they would wait for each other", p)
			}
			if links := o.set.Spec.Template.Spec.EnableServiceLinks; links == nil || *links {
				t.Error("variables about services look like settings")
			}
		})
	}
}

// checkNetwork checks the names and ports of the node against the Services.
func (o *objects) checkNetwork(t *testing.T) {
	t.Helper()
	s, nodes := o.settings(t), o.services[o.set.Spec.ServiceName]
	if nodes == nil || nodes.Spec.ClusterIP != corev1.ClusterIPNone || !nodes.Spec.PublishNotReadyAddresses {
		t.Fatalf("the nodes do not find each other before they are ready: %+v", nodes)
	}
	ports := map[string]int32{}
	for _, p := range o.container().Ports {
		ports[p.Name] = p.ContainerPort
	}
	if want := map[string]int32{"node": 7171, "monitor": 9090, "sentinel": 26379}; !maps.Equal(ports, want) {
		t.Errorf("the ports are %v, want %v", ports, want)
	}
	for name, service := range o.services {
		for _, p := range service.Spec.Ports {
			if ports[p.TargetPort.StrVal] != p.Port {
				t.Errorf("port %d of %s leads to %q", p.Port, name, p.TargetPort.StrVal)
			}
		}
	}
	for name, want := range map[string]any{
		"id": "kv-1", "zone": "z1", "listen": ":7171", "monitor-listen": ":9090", "sentinel-listen": ":26379",
		"advertise-addr": "kv-1.kv-nodes.db.svc:7171", "advertise-ip": "10.0.0.7", "expect": float64(*o.set.Spec.Replicas),
	} {
		if s[name] != want {
			t.Errorf("%s is %v, want %v", name, s[name], want)
		}
	}
	if join, _ := s["join"].([]any); !slices.Equal(join, []any{"kv-nodes.db.svc:7171"}) {
		t.Errorf("the nodes join %v", join)
	}
}

// checkProbes checks that probes need no certificate, that no probe restarts a node because of others,
// and that a node has the time to stop.
func (o *objects) checkProbes(t *testing.T) {
	t.Helper()
	c := o.container()
	for path, probe := range map[string]*corev1.Probe{"/live": c.LivenessProbe, "/live ": c.StartupProbe, "/health?peers=1&filled=true": c.ReadinessProbe} {
		if probe == nil || probe.HTTPGet == nil || probe.HTTPGet.Path != strings.TrimSpace(path) || probe.HTTPGet.Port.StrVal != "monitor" {
			t.Errorf("the probe of %s is %+v", path, probe)
		}
	}
	delay, err := time.ParseDuration(o.settings(t)["stop-delay"].(string))
	if err != nil {
		t.Fatal(err)
	}
	if grace := o.set.Spec.Template.Spec.TerminationGracePeriodSeconds; time.Duration(*grace)*time.Second < delay+time.Minute {
		t.Errorf("a node is killed after %d seconds, and still answers for %v", *grace, delay)
	}
}

// checkStorage checks that the data and the certificates are where the node looks for them.
func (o *objects) checkStorage(t *testing.T) {
	t.Helper()
	s, mounts := o.settings(t), map[string]string{}
	for _, m := range o.container().VolumeMounts {
		mounts[m.Name] = m.MountPath
	}
	if claims := o.set.Spec.VolumeClaimTemplates; len(claims) != 1 || mounts[claims[0].Name] != s["data"] {
		t.Errorf("the data is in %v, and the volumes are %v", s["data"], mounts)
	}
	volumes := o.set.Spec.Template.Spec.Volumes
	if s["tls-cert"] == "" {
		if len(volumes) != 1 || volumes[0].Secret.SecretName != o.secret.Name || s["secret-file"] != mounts[volumes[0].Name]+"/secret" {
			t.Errorf("the secret is in %v, and the volumes are %+v", s["secret-file"], volumes)
		}
		return
	}
	for setting, want := range map[string]string{
		"tls-cert": mounts["tls"] + "/tls.crt", "tls-key": mounts["tls"] + "/tls.key", "tls-ca": mounts["tls"] + "/ca.crt",
		"users": mounts["users"] + "/users.txt", "encryption-key-file": mounts["encryption"] + "/disk.key",
	} {
		if s[setting] != want {
			t.Errorf("%s is %v, and the file is at %s", setting, s[setting], want)
		}
	}
	if env, _ := o.environment(t); !slices.Contains(env, "DYNAMO_CREDENTIALS_FILE="+mounts["credentials"]+"/credentials") {
		t.Errorf("commands in the pod have no credentials: %q", env)
	}
	for _, v := range volumes {
		if mounts[v.Name] == "" || v.Secret.SecretName != v.Name+"-secret" || *v.Secret.DefaultMode != 0o440 {
			t.Errorf("the volume %s is %+v, at %q", v.Name, v.Secret, mounts[v.Name])
		}
	}
}

// checkTest checks the pod of 'helm test'.
func (o *objects) checkTest(t *testing.T) {
	t.Helper()
	if o.test.Labels["app.kubernetes.io/name"] == o.set.Spec.Template.Labels["app.kubernetes.io/name"] {
		t.Error("the Services lead to the test")
	}
	if policy := o.test.Annotations["helm.sh/hook-delete-policy"]; strings.Contains(policy, "hook-succeeded") {
		t.Errorf("with the policy %s, Helm 3 deletes the pod before it reads the logs", policy)
	}
	var steps []string
	for _, c := range slices.Concat(o.test.Spec.InitContainers, o.test.Spec.Containers) {
		steps = append(steps, c.Name)
		isUID := func(e corev1.EnvVar) bool {
			return e.Name == "POD_UID" && e.ValueFrom.FieldRef.FieldPath == "metadata.uid"
		}
		if !strings.Contains(c.Args[1], "$(POD_UID)") || !slices.ContainsFunc(c.Env, isUID) {
			t.Errorf("%s uses the key %s, which an application could have", c.Name, c.Args[1])
		}
		run(t, nil, append(c.Args, "--help")...)
		if !slices.Contains(c.Env, corev1.EnvVar{Name: "DYNAMO_ADDR", Value: "kv.db.svc:7171"}) || len(c.VolumeMounts) != len(o.test.Spec.Volumes) {
			t.Errorf("%s has %+v and %+v", c.Name, c.Env, c.VolumeMounts)
		}
	}
	if !slices.Equal(steps, []string{"put", "get", "put-guarded", "get-guarded"}) {
		t.Errorf("the steps are %q", steps)
	}
}

// checkSelectors checks that everything selects the pods.
func (o *objects) checkSelectors(t *testing.T) {
	t.Helper()
	labels := o.set.Spec.Template.Labels
	selectors := map[string]map[string]string{"the StatefulSet": o.set.Spec.Selector.MatchLabels}
	for name, service := range o.services {
		selectors[name] = service.Spec.Selector
	}
	if o.budget != nil {
		selectors["the disruption budget"] = o.budget.Spec.Selector.MatchLabels
	}
	for _, c := range o.set.Spec.Template.Spec.TopologySpreadConstraints {
		selectors[c.TopologyKey] = c.LabelSelector.MatchLabels
	}
	for name, selector := range selectors {
		if len(selector) != 2 || !maps.Equal(selector, labels) {
			t.Errorf("%s selects %v, and the pods have %v", name, selector, labels)
		}
	}
	if o.monitor == nil {
		return
	}
	var scraped []string
	for name, service := range o.services {
		selected := true
		for label, value := range o.monitor.Spec.Selector.MatchLabels {
			selected = selected && service.Labels[label] == value
		}
		if selected {
			scraped = append(scraped, name)
		}
	}
	if !slices.Equal(scraped, []string{"kv-nodes"}) || o.services["kv-nodes"].Labels[o.monitor.Spec.JobLabel] != "dynamo" {
		t.Errorf("Prometheus scrapes %v with the label %s", scraped, o.monitor.Spec.JobLabel)
	}
}

// No machine gets two nodes, unless a value allows it.
func TestPlacement(t *testing.T) {
	for values, want := range map[string]struct {
		alone bool
		zones corev1.UnsatisfiableConstraintAction
	}{
		"{image: dynamo}":                  {true, corev1.ScheduleAnyway},
		"{image: dynamo, placement: null}": {false, corev1.ScheduleAnyway},
		"{image: dynamo, placement: {oneNodePerMachine: false, unevenZones: DoNotSchedule}}": {false, corev1.DoNotSchedule},
	} {
		o, err := render(t, values, present{})
		if err != nil {
			t.Fatal(err)
		}
		pod := &o.set.Spec.Template
		alone := false
		if a := pod.Spec.Affinity; a != nil {
			term := a.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0]
			alone = term.TopologyKey == corev1.LabelHostname && maps.Equal(term.LabelSelector.MatchLabels, pod.Labels)
		}
		spread := map[string]corev1.UnsatisfiableConstraintAction{}
		for _, c := range pod.Spec.TopologySpreadConstraints {
			spread[c.TopologyKey] = c.WhenUnsatisfiable
		}
		if alone != want.alone || spread[corev1.LabelTopologyZone] != want.zones || spread[corev1.LabelHostname] != corev1.ScheduleAnyway {
			t.Errorf("%s: a machine for each pod: %v; spread: %v", values, alone, spread)
		}
	}
}

func TestUserAndGroup(t *testing.T) {
	const unset = -1
	for values, want := range map[string][3]int64{
		"{image: dynamo}":                             {65532, 65532, 65532},
		"{image: dynamo, user: null, group: null}":    {65532, 65532, 65532},
		"{image: dynamo, user: 1000680000, group: 0}": {1000680000, 0, 0},
		"{image: dynamo, user: auto, group: auto}":    {unset, unset, unset},
	} {
		o, err := render(t, values, present{})
		if err != nil {
			t.Fatal(err)
		}
		pod := o.set.Spec.Template.Spec.SecurityContext
		got := [3]int64{unset, unset, unset}
		for i, id := range []*int64{pod.RunAsUser, pod.RunAsGroup, pod.FSGroup} {
			if id != nil {
				got[i] = *id
			}
		}
		if got != want || !*pod.RunAsNonRoot {
			t.Errorf("%s: the security context is %v; want the IDs %v", values, pod, want)
		}
	}
}

// Settings keep their types.
func TestChartSettings(t *testing.T) {
	o, err := render(t, everything, present{})
	if err != nil {
		t.Fatal(err)
	}
	s := o.settings(t)
	for name, want := range map[string]any{
		"engine": "lss", "max-hint-bytes": float64(1 << 31), "room-low-share": 0.2, "read-hedge": false, "stop-delay": "5s",
		"redis-conditions": "off", "datacentre": "010",
	} {
		if s[name] != want {
			t.Errorf("%s is %v, want %v", name, s[name], want)
		}
	}
}

// An installation creates the secret, and nothing replaces it.
func TestGeneratedSecret(t *testing.T) {
	o, err := render(t, "{image: dynamo, settings: {allowed-hosts: db.example}}", present{})
	if err != nil {
		t.Fatal(err)
	}
	if !*o.secret.Immutable || o.secret.Annotations["helm.sh/resource-policy"] != "keep" {
		t.Errorf("the secret can be replaced or deleted: %+v", o.secret.ObjectMeta)
	}
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, o.secret.Data["secret"], 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, nil, "secret", "ca", "--secret-file", file)
	hosts, _ := o.settings(t)["allowed-hosts"].([]any)
	for _, host := range []string{"kv", "kv.db.svc", "kv.db.svc.cluster.local", "kv-nodes.db.svc", "db.example"} {
		if !slices.Contains(hosts, any(host)) {
			t.Errorf("the certificate is for %v, but not for %s", hosts, host)
		}
	}

	for _, c := range []struct {
		values string
		now    present
	}{
		{"nodes: 3", generated(3)},
		{"nodes: 3", generated(0)}, // after 'helm uninstall'
		{"clusterSecret: own", present{}},
		{"tlsSecret: t", present{}},
		{"settings: {insecure: true}", present{}},
		{"settings: {insecure: true}", present{pods: 3}},
	} {
		other, err := render(t, "{image: dynamo, "+c.values+"}", c.now)
		if err != nil {
			t.Fatal(err)
		}
		if other.secret != nil {
			t.Errorf("%s with %+v creates a secret", c.values, c.now)
		}
		other.settings(t) // the program accepts them
	}
}

// Argo CD renders the chart for each sync, without the cluster. It must get the same objects each time, or the remedy at once.
func TestRenderingOfflineGeneratesNoSecret(t *testing.T) {
	_, err := render(t, "{image: dynamo}", present{isHidden: true})
	for _, want := range []string{"Argo CD", "set clusterSecret=kv-cluster", "kubectl create secret generic --namespace db kv-cluster"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want one with %q", err, want)
		}
	}
	for _, values := range []string{"clusterSecret: kv-cluster", "tlsSecret: t", "settings: {insecure: true}"} {
		first, firstErr := render(t, "{image: dynamo, "+values+"}", present{isHidden: true})
		second, secondErr := render(t, "{image: dynamo, "+values+"}", present{isHidden: true})
		if err := errors.Join(firstErr, secondErr); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(first, second) {
			t.Errorf("with %s, two syncs have different objects", values)
		}
	}
}

// Kubernetes refuses a change of the claims' template. That stops 'helm template' from giving an open cluster a secret.
func TestRenderingOfflineCannotCloseACluster(t *testing.T) {
	claims := func(values string, now present) []corev1.PersistentVolumeClaim {
		o, err := render(t, "{image: dynamo, "+values+"}", now)
		if err != nil {
			t.Fatal(err)
		}
		return o.set.Spec.VolumeClaimTemplates
	}
	open := claims("settings: {insecure: true}", present{})
	if reflect.DeepEqual(open, claims("nodes: 3", present{})) {
		t.Error("Kubernetes would accept the generated secret")
	}
	if !reflect.DeepEqual(open, claims("clusterSecret: own", present{})) || !reflect.DeepEqual(open, claims("nodes: 3", generated(3))) {
		t.Error("Kubernetes would refuse an upgrade that the operator has prepared")
	}
}

// Wrong values are refused with a text that says what to do.
func TestChartRefuses(t *testing.T) {
	for values, want := range map[string]string{
		"{}":                                       "set image to its name",
		"{image: dynamo, replicas: 5}":             "replicas",
		"{image: dynamo, nodes: 1}":                "minimum: got 1, want 2",
		"{image: dynamo, settings: {id: n1}}":      "settings.id is set by the chart",
		"{image: dynamo, settings: {join: [a]}}":   "/settings/join",
		"{image: dynamo, storage: {gigabytes: 1}}": "gigabytes",

		"{image: dynamo, settings: {engnie: lss}}":                                 "settings.engnie is not a setting",
		"{image: dynamo, usersSecret: u, settings: {insecure: true}}":              "usersSecret needs a cluster secret or tlsSecret",
		"{image: dynamo, clusterSecret: c, tlsSecret: t}":                          "use only one of them",
		"{image: dynamo, tlsSecret: t, settings: {tls-optional: true}}":            "settings.insecure=true",
		"{image: dynamo, settings: {n: 5}}":                                        `quote it, as in "n": 5`,
		"{image: dynamo, settings: {redis-conditions: off}}":                       "quote the value",
		"{image: dynamo, settings: {datacentre: 010}}":                             "quote the value",
		"{image: dynamo, usersSecret: u, tlsSecret: t}":                            "usersSecret needs credentialsSecret",
		"{image: dynamo, encryptionSecret: e, settings: {encryption-key-file: f}}": "is set by the chart",
	} {
		if _, err := render(t, values, present{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", values, err)
		}
	}
}

// Values are refused if they do not fit what the namespace has.
func TestChartLooksAtTheCluster(t *testing.T) {
	five := []string{"data-kv-0", "data-kv-1", "data-kv-2", "data-kv-3", "data-kv-4"}
	secure := map[string]string{"DYNAMO_TLS_CERT": "/tls/tls.crt"}
	insecure := map[string]string{"DYNAMO_INSECURE": "true"}
	secrets := map[string]string{"own": "a\n", "both": "a\nb\n", "swapped": "b\na\n", "other": "b\n"}
	for _, c := range []struct {
		values  string
		now     present
		refusal string
	}{
		{"settings: null", present{claims: []string{"data-kv-2", "data-kv-other-7", "data-other-5"}}, ""},
		{"nodes: 3", present{claims: five}, "data-kv-3, data-kv-4"},
		{"nodes: 3", present{claims: five[4:]}, "data-kv-4"},
		{"nodes: 5", present{claims: five}, ""},
		{"ignoreExtraClaims: true", present{claims: five}, ""},
		{"tlsSecret: t", present{pods: 5, env: secure, claims: five}, ""},
		{"tlsSecret: t", present{pods: 3}, "settings.tls-optional=true"},
		{"tlsSecret: t, settings: {tls-optional: true, insecure: true}", present{pods: 3}, ""},
		{"tlsSecret: t", present{pods: 3, env: secure}, ""},
		{"nodes: 3", present{pods: 3, env: secure}, "the running nodes require TLS"},
		{"settings: {insecure: true}", present{pods: 3, env: map[string]string{"DYNAMO_TLS_CERT": "", "DYNAMO_TLS_OPTIONAL": "true"}}, ""},

		{"nodes: 3", present{pods: 3}, "an upgrade creates none"},
		{"nodes: 3", present{pods: 3, secrets: generated(0).secrets}, "an upgrade creates none"},
		{"nodes: 3", present{pods: 3, mounted: "kv-secret"}, "there is no Secret kv-secret"},
		{"clusterSecret: own", present{pods: 3, secrets: secrets}, "settings.insecure=true"},
		{"clusterSecret: own, settings: {insecure: true}", present{pods: 3}, "there is no Secret own"},
		{"clusterSecret: own, settings: {insecure: true}", present{pods: 3, secrets: secrets}, ""},
		{"clusterSecret: own", present{pods: 3, env: insecure, mounted: "own", secrets: secrets}, ""},
		{"clusterSecret: own", present{pods: 3, outdated: 1, env: insecure, mounted: "own", secrets: secrets}, "restart them first"},
		{"clusterSecret: own", present{pods: 3, env: secure, secrets: secrets}, "cannot reach each other"},
		{"tlsSecret: t", generated(3), "cannot reach each other"},
		{"settings: {insecure: true}", generated(3), "clusterSecret=kv-secret,settings.insecure=true"},
		{"settings: {insecure: true}", present{pods: 3, env: insecure, mounted: "own"}, ""},
		{"clusterSecret: both", present{pods: 3, mounted: "own", secrets: secrets}, ""},
		{"clusterSecret: swapped", present{pods: 3, mounted: "own", secrets: secrets}, "Rotate the secret"},
		{"clusterSecret: other", present{pods: 3, mounted: "own", secrets: secrets}, "Rotate the secret"},

		{"tlsSecret: t, updateStrategy: RollingUpdate", present{pods: 3, env: secure}, ""},
		{"tlsSecret: t, updateStrategy: RollingUpdate", present{pods: 3, unready: 1, env: secure}, "only 2 of 3 pods are ready"},
		{"tlsSecret: t", present{pods: 3, unready: 1, env: secure}, ""},
	} {
		_, err := render(t, "{image: dynamo, "+c.values+"}", c.now)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s with %+v: %v", c.values, c.now, err)
		}
	}
}

func TestLongReleaseName(t *testing.T) {
	for length, isRefused := range map[int]bool{52: false, 53: true} {
		if _, err := renderRelease(t, strings.Repeat("n", length), "image: dynamo", present{}); (err != nil) != isRefused {
			t.Errorf("%d characters: %v", length, err)
		}
	}
}

// An upgrade keeps the number of pods that 'kubectl scale' has set.
func TestUpgradeKeepsTheScale(t *testing.T) {
	o, err := render(t, "image: dynamo", generated(7))
	if err != nil {
		t.Fatal(err)
	}
	if got := *o.set.Spec.Replicas; got != 7 {
		t.Errorf("the upgrade scales from 7 to %d pods", got)
	}
	if !strings.Contains(o.notes, "leave kv-6 --wait") || !strings.Contains(o.notes, "--replicas 6") || !strings.Contains(o.notes, "--replicas 8") {
		t.Errorf("the notes are not about 7 nodes:\n%s", o.notes)
	}
	if !strings.Contains(o.notes, "Do not use 'helm rollback'") { // it renders no template, so it cannot keep the number
		t.Errorf("the notes do not warn of a rollback:\n%s", o.notes)
	}
}

// The program has the commands of the notes.
func TestNotes(t *testing.T) {
	three, err := render(t, "image: dynamo", present{})
	if err != nil || strings.Contains(three.notes, " leave ") {
		t.Fatalf("with three nodes, the notes fail or offer to remove one: %v", err)
	}
	o, err := render(t, "image: dynamo", generated(4))
	if err != nil {
		t.Fatal(err)
	}
	entrypoint := find(t, `ENTRYPOINT \["(.+)"\]`, read(t, "docker/Dockerfile"))
	commands := regexp.MustCompile(` -- `+entrypoint+` (.+?)(?: &&| [|>] .*)?\n`).FindAllStringSubmatch(o.notes, -1)
	if len(commands) != 5 {
		t.Errorf("%d commands are found in:\n%s", len(commands), o.notes)
	}
	for _, m := range commands {
		run(t, nil, append(strings.Fields(m[1]), "--help")...)
	}
}

// The image needs no settings for its data.
func TestImage(t *testing.T) {
	text := read(t, "docker/Dockerfile")
	got := settings(t, []string{find(t, `(?m)^ENV (DYNAMO_.+)$`, text)}, "serve")
	if volume := find(t, `(?m)^VOLUME (.+)$`, text); got["data"] != volume {
		t.Errorf("the data is in %v, and the volume at %s", got["data"], volume)
	}
	run(t, nil, append(strings.Split(find(t, `(?m)^HEALTHCHECK .* CMD \["/dynamo", "(.+)"\]$`, text), `", "`), "--help")...)
	if temporary := find(t, `(?m)^ENV TMPDIR=(.+)$`, text); temporary != got["data"] {
		t.Errorf("temporary files are in %s, but only the volume is writable", temporary)
	}
}
