# Runs the node of a pod. Pod 0 starts the cluster, and the others join it. The arguments are flags of "barnabas serve".
set -euo pipefail
trap 'exit 0' TERM

id=${POD_NAME##*-}
others=()
for ((other = 0; other < REPLICAS; other++)); do
  if ((other != id)); then others+=("${HOST_PATTERN/ID/$other}"); fi
done

# Succeeds if all other pods are empty too, and fails if one runs in a cluster. Otherwise waits, to avoid a second cluster.
is_new_cluster() {
  while true; do
    local unknown=""
    for host in "${others[@]}"; do
      if answer=$(barnabas health --url "$host:9644" 2>&1); then return 1; fi
      [[ $answer == *"Waiting to join the cluster"* ]] || unknown="$host: $answer"
    done
    [[ $unknown ]] || return 0
    echo "This node has no data. Waiting until all other pods are empty too, or one is ready. $unknown" >&2
    sleep 1
  done
}

flags=(--node-id "$id")
if ((id > 0)) || ! { grep -qs '"clusterId": *"' "$BARNABAS_LOG_DIRS/meta.json" || is_new_cluster; }; then
  for host in "${others[@]}"; do flags+=(--join "$host:9192"); done
fi

rm -rf "$BARNABAS_LOG_DIRS.removed"
exec 3> >(sed -u "/Cannot start: node $id was removed from the cluster/w /tmp/refusal" >&2)
filter=$!
/etc/kafka/docker/run "${flags[@]}" "$@" 2>&3 &
node=$!
trap 'kill -TERM "$node"' TERM
exec 3>&-
# A signal ends "wait" early.
while kill -0 "$node" 2>/dev/null; do wait "$node" || true; done
code=0
wait "$node" || code=$?
wait "$filter"

# A removed node exits with 0, and Kubernetes restarts it until the pod is deleted. Only a later pod may join again.
if ((code == 0)); then
  touch /tmp/stopped
elif ((code == 78)) && [[ -s /tmp/refusal ]]; then
  if [[ -e /tmp/stopped ]]; then
    echo "Finish scaling down with \"helm upgrade\". Or, to add this node again: kubectl delete pod $POD_NAME" >&2
  else
    echo "The cluster has moved all replicas away from this volume. The node restarts and joins with an empty directory" >&2
    mv "$BARNABAS_LOG_DIRS" "$BARNABAS_LOG_DIRS.removed"
  fi
fi
exit "$code"
