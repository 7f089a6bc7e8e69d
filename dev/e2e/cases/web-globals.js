// expect: ^ok\|\["Mozilla/5\.0 \(compatible; Cluster\)",\[\],"silent",1\]$
// expect-old-webkit: ^error\|NotReadableError
// That engine lets no executor read a blob, which this does last.
// program: yes
let heard="silent";onmessage=onmessageerror=()=>{heard="ESCAPED"};addEventListener("message",onmessage);
postMessage("0\t0\t0\t666\n");postMessage("spent");reportError(new Error("x"));
await new Promise(requestAnimationFrame);await new Promise(r=>setTimeout(r,50));
const left=["storage","locks","sendBeacon","serviceWorker","gpu","connection","deviceMemory","userAgentData"].filter(n=>n in navigator);
for(let o=DedicatedWorkerGlobalScope.prototype;o;o=Object.getPrototypeOf(o))left.push(...["postMessage","close","onmessage"].filter(n=>Object.hasOwn(o,n)));
return [navigator.userAgent,left,heard,new FileReaderSync().readAsText(new Blob(["x"])).length]
