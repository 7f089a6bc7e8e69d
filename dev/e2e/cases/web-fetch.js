// expect: ^ok\|\[404,404,404,404,404\]$
// program: yes
const to="http://127.0.0.1:CAN/hit";
return Promise.all([fetch(to),fetch(new URL(to)),fetch(new Request(to,{method:"POST",body:"x",keepalive:true})),fetch("//127.0.0.1:CAN/hit",{mode:"no-cors"}),fetch(Response.redirect(to).headers.get("location"))].map(async r=>(await r).status))
