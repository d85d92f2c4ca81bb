#!/bin/sh
# Written by muster install; muster uninstall takes it out of the spec.
# kOps has no address of the control plane to give to this node, so nodeup finds
# it here. muster-agent keeps the block from then on.
file=/etc/hosts
if grep -v '^[[:space:]]*#' "$file" 2>/dev/null | grep -qF 'kops-controller.internal.atlas.k8s.local'; then
  exit 0
fi
{
  if [ -n "$(tail -c 1 "$file" 2>/dev/null)" ]; then echo; fi
  cat <<'END'
# Begin host entries managed by kops - do not edit
172.20.0.4	api.internal.atlas.k8s.local kops-controller.internal.atlas.k8s.local
2001:db8::4	api.internal.atlas.k8s.local kops-controller.internal.atlas.k8s.local
# End host entries managed by kops
END
} >>"$file"
