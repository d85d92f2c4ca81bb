package aws

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// notAwaited has the changes whose result the function that makes them does not wait for, each with its reason.
var notAwaited = map[string]string{
	"CreateTags":         "the tag is read only once the instance has left its group",
	"TerminateInstances": "its callers observe until the instance is gone, and terminating it again does no harm",

	"DetachInstances":                     "its callers observe until the replacement runs, and UndoSurge waits for the state Detaching to end",
	"AttachInstances":                     "UndoSurge adds the instances to those that it reads, and waits for InService before it detaches one",
	"TerminateInstanceInAutoScalingGroup": "UndoSurge leaves the instance out of those that it reads, and Shrink waits for the surplus one to leave",
	"AttachLoadBalancerTargetGroups":      "the step's check waits for healthy targets",
	"AttachLoadBalancers":                 "the run stops afterwards",
	"DetachLoadBalancerTargetGroups":      "deleteTargetGroups waits for it",
	"DetachLoadBalancers":                 "DeleteClassic waits for it",
	"UpdateAutoScalingGroup":              "no source says that a group shows its settings late, and Cluster Autoscaler may change them at any time",
	"CreateOrUpdateTags":                  "no source says that a group shows its tags late",
	"DeleteTags":                          "restoring a group from a tag a second time does no harm, and whatever enlarges one writes its tag again",

	"CreateTargetGroup":                   "tagForAdoption, which always follows, waits for it",
	"AddTags":                             "only a later step's kOps reads the tags",
	"ModifyTargetGroupAttributes":         "only a later step's kOps reads the attributes",
	"RegisterTargets":                     "registration takes minutes, and the roll's checks wait for a healthy target",
	"RegisterInstancesWithLoadBalancer":   "likewise",
	"DeregisterTargets":                   "Deregister waits for it, and StopTraffic must not",
	"DeregisterInstancesFromLoadBalancer": "likewise",
}

var (
	// clientMethod matches a method of one of the SDK's clients.
	clientMethod = regexp.MustCompile(`^\w+\.(?:ec2|autoscaling|elbv2|elb|iam|cloudwatch|route53)\.(\w+)$`)
	readMethod   = regexp.MustCompile(`^(Describe|Get|List)`)
)

// A new call that changes AWS fails this test until somebody has decided what its refusals mean, and who waits for its result.
func TestEveryChangeAllowsForEventualConsistency(t *testing.T) {
	ruled := map[string]bool{}
	for a := range changeRules {
		_, method, _ := strings.Cut(string(a), ":")
		ruled[method] = true
	}

	made := map[string]bool{}
	for _, function := range parseFunctions(t) {
		if function.Name.Name == "DeniedTemplateWrites" { // whose own test shows that it makes only dry runs
			continue
		}

		methods, throughChange, awaits := changesOf(function)
		for _, method := range methods {
			made[method] = true
			if !throughChange[method] {
				t.Errorf("%s calls %s, but not through change", function.Name, method)
			}
			if !ruled[method] {
				t.Errorf("%s calls %s, which has no rule in changeRules", function.Name, method)
			}
			if !awaits && notAwaited[method] == "" {
				t.Errorf("%s calls %s; follow that with awaitShown, or say in notAwaited why no read depends on it", function.Name, method)
			}
		}
	}

	for method := range ruled {
		if !made[method] {
			t.Errorf("%s has a rule, and is never called", method)
		}
	}
	for method := range notAwaited {
		if !made[method] {
			t.Errorf("%s is in notAwaited, and is never called", method)
		}
	}
}

func parseFunctions(t *testing.T) (all []*ast.FuncDecl) {
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}

	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			if function, ok := declaration.(*ast.FuncDecl); ok {
				all = append(all, function)
			}
		}
	}

	return all
}

// changesOf returns the methods with which a function changes AWS, which of them it passes to change, and whether it calls awaitShown.
// A change is recognized by its client or, for a client that this test does not know, by the type of its input.
func changesOf(function *ast.FuncDecl) (methods []string, throughChange map[string]bool, awaits bool) {
	throughChange = map[string]bool{}
	ast.Inspect(function, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			method, isInput := strings.CutSuffix(n.Sel.Name, "Input")
			isInput = isInput && types.ExprString(n.X) != "middleware"
			isCall := clientMethod.MatchString(types.ExprString(n))
			isKnownInput := isInput && clientMethod.MatchString("o."+types.ExprString(n))
			if (isCall || isInput && !isKnownInput) && !readMethod.MatchString(method) {
				methods = append(methods, method)
			}
			awaits = awaits || n.Sel.Name == "awaitShown"
		case *ast.CallExpr:
			if types.ExprString(n.Fun) == "change" {
				const methodArgument = 4
				if method, ok := n.Args[methodArgument].(*ast.SelectorExpr); ok {
					throughChange[method.Sel.Name] = true
				}
			}
		}
		return true
	})

	return methods, throughChange, awaits
}
