#!/bin/sh
# Written by muster install; muster uninstall takes it out of the spec.
# kOps has no address of the control plane to give to this node, so nodeup finds
# it here. muster-agent keeps the block from then on.
add() {
  if grep -v '^[[:space:]]*#' "$1" 2>/dev/null | grep -qF 'kops-controller.internal.atlas.k8s.local'; then return 0; fi
  {
    if [ -n "$(tail -c 1 "$1" 2>/dev/null)" ]; then echo; fi
    cat <<'END'
# Begin host entries managed by kops - do not edit
172.20.0.4	api.internal.atlas.k8s.local kops-controller.internal.atlas.k8s.local
2001:db8::4	api.internal.atlas.k8s.local kops-controller.internal.atlas.k8s.local
# End host entries managed by kops
END
  } >>"$1"
}
add /etc/hosts
# With manage_etc_hosts, as on Debian's images, cloud-init writes the hosts file anew
# from its template after this script, at every boot.
for template in /etc/cloud/templates/hosts*.tmpl; do
  if [ -f "$template" ]; then add "$template"; fi
done
