#!/bin/sh
# Boots the machine's own systemd, as process 1 of namespaces of its own, on a copy of the machine's
# files below $1 that ends with that directory. Called by unshare. With SYSTEMDROOT, systemd and
# files are those of the system in that directory.
set -e
dir=$1 root=$1/root
first=; [ -d "$dir/upper" ] || first=yes
mkdir -p "$dir/upper" "$dir/work" "$root"
mount -t overlay overlay -o "lowerdir=${SYSTEMDROOT:-/},upperdir=$dir/upper,workdir=$dir/work" "$root"
cd "$root"
mount -t proc proc proc
# Or systemd would apply its settings to the kernel, which is not its own.
mount -o bind,ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs tmpfs tmp
mount -t tmpfs -o mode=755 tmpfs dev
while read -r name minor; do
  mknod -m 666 "dev/$name" c 1 "$minor"
done <<END
null 3
zero 5
full 7
random 8
urandom 9
END
mknod -m 666 dev/tty c 5 0
ln -s /proc/self/fd dev/fd
ln -s pts/ptmx dev/ptmx
mkdir -p dev/pts dev/shm sys/fs/cgroup old
mount -t devpts devpts dev/pts
mount -t tmpfs tmpfs dev/shm
mount -t cgroup2 cgroup2 sys/fs/cgroup
if [ "$first" ]; then # nothing of the machine's own starts
  rm -rf etc/systemd/system
  mkdir -p etc/systemd/system
  ln -s /lib/systemd/system/multi-user.target etc/systemd/system/default.target
fi
pivot_root . old
umount -l old
exec env -i container=muster PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd --system
