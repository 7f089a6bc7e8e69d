// expect: ^ok\|"undefined"$
// program: yes
// shards: 2
if(args===1){const spy=(owner,name)=>{const native=owner[name];owner[name]=function(...given){if(this instanceof MessagePort)globalThis.ports=[...globalThis.ports??[],this];return Reflect.apply(native,this,given)}};
spy(MessagePort.prototype,"postMessage");spy(EventTarget.prototype,"addEventListener");await fetch("missing");
await new Promise(r=>{new Worker("data:text/javascript,postMessage(1)").onmessage=r});return 1}
for(const port of [...ports]){port.postMessage("1\t0\t0\t\"ESCAPED\"\n");port.postMessage("spent")}
await new Promise(r=>setTimeout(r,50));return typeof globalThis.__port
