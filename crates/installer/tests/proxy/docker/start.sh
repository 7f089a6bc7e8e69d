# A container as Docker makes it: files, mounts and a network of its own, and a way to this machine.
# $1 is the program of the web server, the rest its arguments.
set -eu
root=/container
mkdir -p $root/dev $root/etc/nginx/conf.d $root/etc/caddy $root/proc $root/run $root/root $root/tmp $root/usr
mkdir -p $root/srv/shop $root/var/log/nginx $root/var/lib/nginx /srv/edge/conf.d /var/lib/docker/volumes/edge_pages/_data
touch /srv/edge/Caddyfile $root/etc/caddy/Caddyfile
cp -a /bin /lib /lib64 /sbin $root/
cp -a /etc/group /etc/hosts /etc/ld.so.cache /etc/passwd /etc/ssl $root/etc/
cp -a /etc/nginx/mime.types $root/etc/nginx/ 2>/dev/null || true
echo 'events {} http { include mime.types; include conf.d/*.conf; }' > $root/etc/nginx/nginx.conf
mount --rbind /usr $root/usr
mount --rbind /dev $root/dev
mount --rbind /proc $root/proc
mount --bind /srv/edge/conf.d $root/etc/nginx/conf.d
mount --bind /srv/edge/Caddyfile $root/etc/caddy/Caddyfile
mount --bind /var/lib/docker/volumes/edge_pages/_data $root/srv/shop

cat > /usr/local/bin/docker <<'END'
#!/bin/sh
case $1 in
ps) sed -n 's/.*"Id": "\(.*\)",/\1/p' /run/inspect.json ;;
inspect)
    case " $* " in
    *" edge "* | *" 8c2f0f6b"*) cat /run/inspect.json ;;
    *) echo '[]'; echo "Error response from daemon: No such container: $4" >&2; exit 1 ;;
    esac ;;
exec)
    [ "$2" = edge ] || { echo "Error response from daemon: No such container: $2" >&2; exit 1; }
    shift 2
    exec nsenter --target "$(cat /run/edge.pid)" --net chroot /container env -i HOME=/root NAME=grid.example \
        PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@" ;;
*) echo "docker: '$1' is not a docker command." >&2; exit 1 ;;
esac
END
chmod +x /usr/local/bin/docker

unshare --net sleep infinity &
echo $! > /run/edge.pid
until [ "$(readlink /proc/$!/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.01; done
ip link add edge type veth peer name eth0 netns $!
ip addr add 172.18.0.1/16 dev edge
ip link set edge up
nsenter --target $! --net sh -c 'ip link set lo up; ip addr add 172.18.0.2/16 dev eth0; ip link set eth0 up'
nsenter --target $! --net chroot $root env HOME=/root NAME=grid.example "$@" > /run/edge.log 2>&1 &
sed -i "s/\"Pid\": 1873/\"Pid\": $!/" /run/inspect.json
