// expect: ^ok\|\[1006,3,2,"own",\[\]\]$
// program: yes
const socket=new WebSocket("ws://127.0.0.1:CAN/hit"),source=new EventSource("http://127.0.0.1:CAN/hit"),[a,b]=[new BroadcastChannel("ctl"),new BroadcastChannel("ctl")];
a.postMessage("own");
const [closed,,heard]=await Promise.all([[socket,"close"],[source,"error"],[b,"message"]].map(([target,type])=>new Promise(r=>target.addEventListener(type,r))));
socket.send("x");
return [closed.code,socket.readyState,source.readyState,heard.data,[WebSocket,EventSource,BroadcastChannel].filter(f=>/native code/.test(f)).map(f=>f.name)]
