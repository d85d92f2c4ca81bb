// Package karpenter reads Karpenter's EC2NodeClasses, NodePools and NodeClaims, and computes the changes that a migration makes
// to them. It changes nothing itself.
//
// kOps writes the nodeup script of an instance group with spec.manager Karpenter to the state store. Up to 1.35 the operator
// copies it into an EC2NodeClass (v1.35.2:docs/operations/karpenter.md). From 1.36 on the add-on also has an EC2NodeClass and a
// NodePool with the group's name (v1.36.2:upup/pkg/fi/cloudup/template_functions_karpenter.go).
//
// Citations that begin with "karpenter:" are of sigs.k8s.io/karpenter v1.8.2, and with "provider:" of
// github.com/aws/karpenter-provider-aws v1.8.2.
//
// User-data may hold credentials, so no error or description contains any of it.
package karpenter
