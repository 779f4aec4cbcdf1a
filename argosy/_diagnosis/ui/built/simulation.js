/* Made by `make page`; do not edit. Sources: 6b039b0d5ce285983d047773ee8cdedf72e868d0336701b642eb699b90544e9f */
/* Includes uPlot.

The MIT License (MIT)

Copyright (c) 2022 Leon Sorokin

Permission is hereby granted, free of charge, to any person obtaining a copy
of this software and associated documentation files (the "Software"), to deal
in the Software without restriction, including without limitation the rights
to use, copy, modify, merge, publish, distribute, sublicense, and/or sell
copies of the Software, and to permit persons to whom the Software is
furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in
all copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR
IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY,
FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE
AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER
LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM,
OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN
THE SOFTWARE.*/
(()=>{async function ei(e,n){let i=atob(e),l=new Uint8Array(i.length);for(let c=0;c<i.length;c++)l[c]=i.charCodeAt(c);let s=new Blob([l]).stream().pipeThrough(new DecompressionStream(
"gzip"));return JSON.parse(await new Response(s).text(),n)}var fr="uplot",cr="u-hz",ar="u-vt",ur="u-title",pr="u-wrap",hr="u-under",dr="u-over",mr="u-axis",Qt="u-off",gr="u-select",wr="u-cursor-x",Sr="u-cursor-y",yr="u-\
cursor-pt",_r="u-legend",kr="u-live",xr="u-inline",br="u-series",vr="u-marker",ti="u-label",Tr="u-value",Il="width",Gl="height";var li="bottom",kl="left",Bn="right",so="#000",ni=so+"0",Yn="mousemove",oi="mousedown",Un="mouseup",ii="mouseenter",si="mouseleave",ri="dblclick",Mr="resize",Ar="\
scroll",fi="change",fn="dppxchange",ro="--",El=typeof window<"u",Zn=El?document:null,bl=El?window:null,Er=El?navigator:null,ie,nn;function Jn(){let e=devicePixelRatio;
ie!=e&&(ie=e,nn&&Xn(fi,nn,Jn),nn=matchMedia(`(min-resolution: ${ie-.001}dppx) and (max-resolution: ${ie+.001}dppx)`),Xt(fi,nn,Jn),bl.dispatchEvent(new CustomEvent(
fn)))}function Xe(e,n){if(n!=null){let i=e.classList;!i.contains(n)&&i.add(n)}}function Qn(e,n){let i=e.classList;i.contains(n)&&i.remove(n)}function ge(e,n,i){
e.style[n]=i+"px"}function mt(e,n,i,l){let s=Zn.createElement(e);return n!=null&&Xe(s,n),i?.insertBefore(s,l),s}function ft(e,n){return mt("div",e,n)}var ci=new WeakMap;
function Tt(e,n,i,l,s){let c="translate("+n+"px,"+i+"px)",a=ci.get(e);c!=a&&(e.style.transform=c,ci.set(e,c),n<0||i<0||n>l||i>s?Xe(e,Qt):Qn(e,Qt))}var ai=new WeakMap;
function ui(e,n,i){let l=n+i,s=ai.get(e);l!=s&&(ai.set(e,l),e.style.background=n,e.style.borderColor=i)}var pi=new WeakMap;function hi(e,n,i,l){let s=n+""+i,c=pi.
get(e);s!=c&&(pi.set(e,s),e.style.height=i+"px",e.style.width=n+"px",e.style.marginLeft=l?-n/2+"px":0,e.style.marginTop=l?-i/2+"px":0)}var fo={passive:!0},Pr={...fo,
capture:!0};function Xt(e,n,i,l){n.addEventListener(e,i,l?Pr:fo)}function Xn(e,n,i,l){n.removeEventListener(e,i,fo)}El&&Jn();function gt(e,n,i,l){let s;i=i||0,l=
l||n.length-1;let c=l<=2147483647;for(;l-i>1;)s=c?i+l>>1:et((i+l)/2),n[s]<e?i=s:l=s;return e-n[i]<=n[l]-e?i:l}function Ii(e){return(i,l,s)=>{let c=-1,a=-1;for(let h=l;h<=
s;h++)if(e(i[h])){c=h;break}for(let h=s;h>=l;h--)if(e(i[h])){a=h;break}return[c,a]}}var Gi=e=>e!=null,Bi=e=>e!=null&&e>0,un=Ii(Gi),Lr=Ii(Bi);function Dr(e,n,i,l=0,s=!1){
let c=s?Lr:un,a=s?Bi:Gi;[n,i]=c(e,n,i);let h=e[n],d=e[n];if(n>-1)if(l==1)h=e[n],d=e[i];else if(l==-1)h=e[i],d=e[n];else for(let g=n;g<=i;g++){let y=e[g];a(y)&&(y<
h?h=y:y>d&&(d=y))}return[h??ae,d??-ae]}function pn(e,n,i,l){let s=gi(e),c=gi(n);e==n&&(s==-1?(e*=i,n/=i):(e/=i,n*=i));let a=i==10?Pt:Yi,h=s==1?et:ct,d=c==1?ct:et,
g=h(a(Ee(e))),y=d(a(Ee(n))),p=vl(i,g),w=vl(i,y);return i==10&&(g<0&&(p=ue(p,-g)),y<0&&(w=ue(w,-y))),l||i==2?(e=p*s,n=w*c):(e=qi(e,p),n=hn(n,w)),[e,n]}function co(e,n,i,l){
let s=pn(e,n,i,l);return e==0&&(s[0]=0),n==0&&(s[1]=0),s}var ao=.1,di={mode:3,pad:ao},Yl={pad:0,soft:null,mode:0},Cr={min:Yl,max:Yl};function cn(e,n,i,l){return dn(
i)?mi(e,n,i):(Yl.pad=i,Yl.soft=l?0:null,Yl.mode=l?3:0,mi(e,n,Cr))}function ne(e,n){return e??n}function Rr(e,n,i){for(n=ne(n,0),i=ne(i,e.length-1);n<=i;){if(e[n]!=
null)return!0;n++}return!1}function mi(e,n,i){let l=i.min,s=i.max,c=ne(l.pad,0),a=ne(s.pad,0),h=ne(l.hard,-ae),d=ne(s.hard,ae),g=ne(l.soft,ae),y=ne(s.soft,-ae),
p=ne(l.mode,0),w=ne(s.mode,0),P=n-e,L=Pt(P),O=Ye(Ee(e),Ee(n)),H=Pt(O),I=Ee(H-L);(P<1e-24||I>10)&&(P=0,(e==0||n==0)&&(P=1e-24,p==2&&g!=ae&&(c=0),w==2&&y!=-ae&&(a=
0)));let x=P||O||1e3,N=Pt(x),b=vl(10,et(N)),q=x*(P==0?e==0?.1:1:c),D=ue(qi(e-q,b/10),24),j=e>=g&&(p==1||p==3&&D<=g||p==2&&D>=g)?g:ae,U=Ye(h,D<j&&e>=j?j:wt(j,D)),
Q=x*(P==0?n==0?.1:1:a),Y=ue(hn(n+Q,b/10),24),v=n<=y&&(w==1||w==3&&Y>=y||w==2&&Y<=y)?y:-ae,K=wt(d,Y>v&&n<=v?v:Ye(v,Y));return U==K&&U==0&&(K=100),[U,K]}var zr=new Intl.
NumberFormat(El?Er.language:"en-US"),uo=e=>zr.format(e),tt=Math,rn=tt.PI,Ee=tt.abs,et=tt.floor,Ae=tt.round,ct=tt.ceil,wt=tt.min,Ye=tt.max,vl=tt.pow,gi=tt.sign,Pt=tt.
log10,Yi=tt.log2,Vr=(e,n=1)=>tt.sinh(e)*n,$n=(e,n=1)=>tt.asinh(e/n),ae=1/0;function wi(e){return(Pt((e^e>>31)-(e>>31))|0)+1}function eo(e,n,i){return wt(Ye(e,n),
i)}function Ui(e){return typeof e=="function"}function X(e){return Ui(e)?e:()=>e}var Fr=()=>{},$i=e=>e,Ki=(e,n)=>n,Or=e=>null,Si=e=>!0,yi=(e,n)=>e==n,Nr=/\.\d*?(?=9{6,}|0{6,})/gm,
el=e=>{if(Zi(e)||Nt.has(e))return e;let n=`${e}`,i=n.match(Nr);if(i==null)return e;let l=i[0].length-1;if(n.indexOf("e-")!=-1){let[s,c]=n.split("e");return+`${el(
s)}e${c}`}return ue(e,l)};function Zt(e,n){return el(ue(el(e/n))*n)}function hn(e,n){return el(ct(el(e/n))*n)}function qi(e,n){return el(et(el(e/n))*n)}function ue(e,n=0){
if(Zi(e))return e;let i=10**n,l=e*i*(1+Number.EPSILON);return Ae(l)/i}var Nt=new Map;function ji(e){return((""+e).split(".")[1]||"").length}function $l(e,n,i,l){
let s=[],c=l.map(ji);for(let a=n;a<i;a++){let h=Ee(a),d=ue(vl(e,a),h);for(let g=0;g<l.length;g++){let y=e==10?+`${l[g]}e${a}`:l[g]*d,p=(a>=0?0:h)+(a>=c[g]?0:c[g]),
w=e==10?y:ue(y,p);s.push(w),Nt.set(w,p)}}return s}var Ul={},po=[],Tl=[null,null],Ot=Array.isArray,Zi=Number.isInteger,Hr=e=>e===void 0;function _i(e){return typeof e==
"string"}function dn(e){let n=!1;if(e!=null){let i=e.constructor;n=i==null||i==Object}return n}function Wr(e){return e!=null&&typeof e=="object"}var Ir=Object.getPrototypeOf(
Uint8Array),Ji="__proto__";function Ml(e,n=dn){let i;if(Ot(e)){let l=e.find(s=>s!=null);if(Ot(l)||n(l)){i=Array(e.length);for(let s=0;s<e.length;s++)i[s]=Ml(e[s],
n)}else i=e.slice()}else if(e instanceof Ir)i=e.slice();else if(n(e)){i={};for(let l in e)l!=Ji&&(i[l]=Ml(e[l],n))}else i=e;return i}function ve(e){let n=arguments;
for(let i=1;i<n.length;i++){let l=n[i];for(let s in l)s!=Ji&&(dn(e[s])?ve(e[s],Ml(l[s])):e[s]=Ml(l[s]))}return e}var Gr=0,Br=1,Yr=2;function Ur(e,n,i){for(let l=0,
s,c=-1;l<n.length;l++){let a=n[l];if(a>c){for(s=a-1;s>=0&&e[s]==null;)e[s--]=null;for(s=a+1;s<i&&e[s]==null;)e[c=s++]=null}}}function $r(e,n){if(jr(e)){let a=e[0].
slice();for(let h=1;h<e.length;h++)a.push(...e[h].slice(1));return Zr(a[0])||(a=qr(a)),a}let i=new Set;for(let a=0;a<e.length;a++){let d=e[a][0],g=d.length;for(let y=0;y<
g;y++)i.add(d[y])}let l=[Array.from(i).sort((a,h)=>a-h)],s=l[0].length,c=new Map;for(let a=0;a<s;a++)c.set(l[0][a],a);for(let a=0;a<e.length;a++){let h=e[a],d=h[0];
for(let g=1;g<h.length;g++){let y=h[g],p=Array(s).fill(void 0),w=n?n[a][g]:Br,P=[];for(let L=0;L<y.length;L++){let O=y[L],H=c.get(d[L]);O===null?w!=Gr&&(p[H]=O,
w==Yr&&P.push(H)):p[H]=O}Ur(p,P,s),l.push(p)}}return l}var Kr=typeof queueMicrotask>"u"?e=>Promise.resolve().then(e):queueMicrotask;function qr(e){let n=e[0],i=n.
length,l=Array(i);for(let c=0;c<l.length;c++)l[c]=c;l.sort((c,a)=>n[c]-n[a]);let s=[];for(let c=0;c<e.length;c++){let a=e[c],h=Array(i);for(let d=0;d<i;d++)h[d]=
a[l[d]];s.push(h)}return s}function jr(e){let n=e[0][0],i=n.length;for(let l=1;l<e.length;l++){let s=e[l][0];if(s.length!=i)return!1;if(s!=n){for(let c=0;c<i;c++)
if(s[c]!=n[c])return!1}}return!0}function Zr(e,n=100){let i=e.length;if(i<=1)return!0;let l=0,s=i-1;for(;l<=s&&e[l]==null;)l++;for(;s>=l&&e[s]==null;)s--;if(s<=
l)return!0;let c=Ye(1,et((s-l+1)/n));for(let a=e[l],h=l+c;h<=s;h+=c){let d=e[h];if(d!=null){if(d<=a)return!1;a=d}}return!0}var Qi=["January","February","March",
"April","May","June","July","August","September","October","November","December"],Xi=["Sunday","Monday","Tuesday","Wednesday","Thursday","Friday","Saturday"];function es(e){
return e.slice(0,3)}var Jr=Xi.map(es),Qr=Qi.map(es),Xr={MMMM:Qi,MMM:Qr,WWWW:Xi,WWW:Jr};function Wl(e){return(e<10?"0":"")+e}function ef(e){return(e<10?"00":e<100?
"0":"")+e}var tf={YYYY:e=>e.getFullYear(),YY:e=>(e.getFullYear()+"").slice(2),MMMM:(e,n)=>n.MMMM[e.getMonth()],MMM:(e,n)=>n.MMM[e.getMonth()],MM:e=>Wl(e.getMonth()+
1),M:e=>e.getMonth()+1,DD:e=>Wl(e.getDate()),D:e=>e.getDate(),WWWW:(e,n)=>n.WWWW[e.getDay()],WWW:(e,n)=>n.WWW[e.getDay()],HH:e=>Wl(e.getHours()),H:e=>e.getHours(),
h:e=>{let n=e.getHours();return n==0?12:n>12?n-12:n},AA:e=>e.getHours()>=12?"PM":"AM",aa:e=>e.getHours()>=12?"pm":"am",a:e=>e.getHours()>=12?"p":"a",mm:e=>Wl(e.
getMinutes()),m:e=>e.getMinutes(),ss:e=>Wl(e.getSeconds()),s:e=>e.getSeconds(),fff:e=>ef(e.getMilliseconds())};function ho(e,n){n=n||Xr;let i=[],l=/\{([a-z]+)\}|[^{]+/gi,
s;for(;s=l.exec(e);)i.push(s[0][0]=="{"?tf[s[1]]:s[0]);return c=>{let a="";for(let h=0;h<i.length;h++)a+=typeof i[h]=="string"?i[h]:i[h](c,n);return a}}var lf=new Intl.
DateTimeFormat().resolvedOptions().timeZone;function nf(e,n){let i;return n=="UTC"||n=="Etc/UTC"?i=new Date(+e+e.getTimezoneOffset()*6e4):n==lf?i=e:(i=new Date(
e.toLocaleString("en-US",{timeZone:n})),i.setMilliseconds(e.getMilliseconds())),i}var ts=e=>e%1==0,an=[1,2,2.5,5],of=$l(10,-32,0,an),ls=$l(10,0,32,an),sf=ls.filter(
ts),Jt=of.concat(ls),mo=`
`,ns="{YYYY}",ki=mo+ns,os="{M}/{D}",Bl=mo+os,on=Bl+"/{YY}",is="{aa}",rf="{h}:{mm}",xl=rf+is,xi=mo+xl,bi=":{ss}",re=null;function ss(e){let n=e*1e3,i=n*60,l=i*60,
s=l*24,c=s*30,a=s*365,d=(e==1?$l(10,0,3,an).filter(ts):$l(10,-3,0,an)).concat([n,n*5,n*10,n*15,n*30,i,i*5,i*10,i*15,i*30,l,l*2,l*3,l*4,l*6,l*8,l*12,s,s*2,s*3,s*
4,s*5,s*6,s*7,s*8,s*9,s*10,s*15,c,c*2,c*3,c*4,c*6,a,a*2,a*5,a*10,a*25,a*50,a*100]),g=[[a,ns,re,re,re,re,re,re,1],[s*28,"{MMM}",ki,re,re,re,re,re,1],[s,os,ki,re,
re,re,re,re,1],[l,"{h}"+is,on,re,Bl,re,re,re,1],[i,xl,on,re,Bl,re,re,re,1],[n,bi,on+" "+xl,re,Bl+" "+xl,re,xi,re,1],[e,bi+".{fff}",on+" "+xl,re,Bl+" "+xl,re,xi,
re,1]];function y(p){return(w,P,L,O,H,I)=>{let x=[],N=H>=a,b=H>=c&&H<a,q=p(L),D=ue(q*e,3),j=Kn(q.getFullYear(),N?0:q.getMonth(),b||N?1:q.getDate()),U=ue(j*e,3);
if(b||N){let Q=b?H/c:0,Y=N?H/a:0,v=D==U?D:ue(Kn(j.getFullYear()+Y,j.getMonth()+Q,1)*e,3),K=new Date(Ae(v/e)),C=K.getFullYear(),G=K.getMonth();for(let F=0;v<=O;F++){
let ee=Kn(C+Y*F,G+Q*F,1),V=ee-p(ue(ee*e,3));v=ue((+ee+V)*e,3),v<=O&&x.push(v)}}else{let Q=H>=s?s:H,Y=et(L)-et(D),v=U+Y+hn(D-U,Q);x.push(v);let K=p(v),C=K.getHours()+
K.getMinutes()/i+K.getSeconds()/l,G=H/l,F=w.axes[P]._space,ee=I/F;for(;v=ue(v+H,e==1?0:3),!(v>O);)if(G>1){let V=et(ue(C+G,6))%24,te=p(v).getHours()-V;te>1&&(te=
-1),v-=te*l,C=(C+G)%24;let fe=x[x.length-1];ue((v-fe)/H,3)*ee>=.7&&x.push(v)}else x.push(v)}return x}}return[d,g,y]}var[ff,cf,af]=ss(1),[uf,pf,hf]=ss(.001);$l(2,
-53,53,[1]);function vi(e,n){return e.map(i=>i.map((l,s)=>s==0||s==8||l==null?l:n(s==1||i[8]==0?l:i[1]+l)))}function Ti(e,n){return(i,l,s,c,a)=>{let h=n.find(L=>a>=
L[0])||n[n.length-1],d,g,y,p,w,P;return l.map(L=>{let O=e(L),H=O.getFullYear(),I=O.getMonth(),x=O.getDate(),N=O.getHours(),b=O.getMinutes(),q=O.getSeconds(),D=H!=
d&&h[2]||I!=g&&h[3]||x!=y&&h[4]||N!=p&&h[5]||b!=w&&h[6]||q!=P&&h[7]||h[1];return d=H,g=I,y=x,p=N,w=b,P=q,D(O)})}}function df(e,n){let i=ho(n);return(l,s,c,a,h)=>s.
map(d=>i(e(d)))}function Kn(e,n,i){return new Date(e,n,i)}function Mi(e,n){return n(e)}var mf="{YYYY}-{MM}-{DD} {h}:{mm}{aa}";function Ai(e,n){return(i,l,s,c)=>c==
null?ro:n(e(l))}function gf(e,n){let i=e.series[n];return i.width?i.stroke(e,n):i.points.width?i.points.stroke(e,n):null}function wf(e,n){return e.series[n].fill(
e,n)}var Sf={show:!0,live:!0,isolate:!1,mount:Fr,markers:{show:!0,width:2,stroke:gf,fill:wf,dash:"solid"},idx:null,idxs:null,values:[]};function yf(e,n){let i=e.
cursor.points,l=ft(),s=i.size(e,n);ge(l,Il,s),ge(l,Gl,s);let c=s/-2;ge(l,"marginLeft",c),ge(l,"marginTop",c);let a=i.width(e,n,s);return a&&ge(l,"borderWidth",a),
l}function _f(e,n){let i=e.series[n].points;return i._fill||i._stroke}function kf(e,n){let i=e.series[n].points;return i._stroke||i._fill}function xf(e,n){return e.
series[n].points.size}var qn=[0,0];function bf(e,n,i){return qn[0]=n,qn[1]=i,qn}function sn(e,n,i,l=!0){return s=>{s.button==0&&(!l||s.target==n)&&i(s)}}function jn(e,n,i,l=!0){
return s=>{(!l||s.target==n)&&i(s)}}var vf={show:!0,x:!0,y:!0,lock:!1,move:bf,points:{one:!1,show:yf,size:xf,width:0,stroke:kf,fill:_f},bind:{mousedown:sn,mouseup:sn,
click:sn,dblclick:sn,mousemove:jn,mouseleave:jn,mouseenter:jn},drag:{setScale:!0,x:!0,y:!1,dist:0,uni:null,click:(e,n)=>{n.stopPropagation(),n.stopImmediatePropagation()},
_x:!1,_y:!1},focus:{dist:(e,n,i,l,s)=>l-s,prox:-1,bias:0},hover:{skip:[void 0],prox:null,bias:0},left:-10,top:-10,idx:null,dataIdx:null,idxs:null,event:null},rs={
show:!0,stroke:"rgba(0,0,0,0.07)",width:2},go=ve({},rs,{filter:Ki}),fs=ve({},go,{size:10}),cs=ve({},rs,{show:!1}),wo='12px system-ui, -apple-system, "Segoe UI",\
 Roboto, "Helvetica Neue", Arial, "Noto Sans", sans-serif, "Apple Color Emoji", "Segoe UI Emoji", "Segoe UI Symbol", "Noto Color Emoji"',as="bold "+wo,us=1.5,Ei={
show:!0,scale:"x",stroke:so,space:50,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:as,side:2,grid:go,ticks:fs,border:cs,font:wo,lineGap:us,rotate:0},
Tf="Value",Mf="Time",Pi={show:!0,scale:"x",auto:!1,sorted:1,min:ae,max:-ae,idxs:[]};function Af(e,n,i,l,s){return n.map(c=>c==null?"":uo(c))}function Ef(e,n,i,l,s,c,a){
let h=[],d=Nt.get(s)||0;i=a?i:ue(hn(i,s),d);for(let g=i;g<=l;g=ue(g+s,d))h.push(Object.is(g,-0)?0:g);return h}function to(e,n,i,l,s,c,a){let h=[],d=e.scales[e.axes[n].
scale].log,g=d==10?Pt:Yi,y=et(g(i));s=vl(d,y),d==10&&(s=Jt[gt(s,Jt)]);let p=i,w=s*d;d==10&&(w=Jt[gt(w,Jt)]);do h.push(p),p=p+s,d==10&&!Nt.has(p)&&(p=ue(p,Nt.get(
s))),p>=w&&(s=p,w=s*d,d==10&&(w=Jt[gt(w,Jt)]));while(p<=l);return h}function Pf(e,n,i,l,s,c,a){let d=e.scales[e.axes[n].scale].asinh,g=l>d?to(e,n,Ye(d,i),l,s):[
d],y=l>=0&&i<=0?[0]:[];return(i<-d?to(e,n,Ye(d,-l),-i,s):[d]).reverse().map(w=>-w).concat(y,g)}var ps=/./,Lf=/[12357]/,Df=/[125]/,Li=/1/,lo=(e,n,i,l)=>e.map((s,c)=>n==
4&&s==0||c%l==0&&i.test(s.toExponential()[s<0?1:0])?s:null);function Cf(e,n,i,l,s){let c=e.axes[i],a=c.scale,h=e.scales[a],d=e.valToPos,g=c._space,y=d(10,a),p=d(
9,a)-y>=g?ps:d(7,a)-y>=g?Lf:d(5,a)-y>=g?Df:Li;if(p==Li){let w=Ee(d(1,a)-y);if(w<g)return lo(n.slice().reverse(),h.distr,p,ct(g/w)).reverse()}return lo(n,h.distr,
p,1)}function Rf(e,n,i,l,s){let c=e.axes[i],a=c.scale,h=c._space,d=e.valToPos,g=Ee(d(1,a)-d(2,a));return g<h?lo(n.slice().reverse(),3,ps,ct(h/g)).reverse():n}function zf(e,n,i,l){
return l==null?ro:n==null?"":uo(n)}var Di={show:!0,scale:"y",stroke:so,space:30,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:as,side:3,grid:go,ticks:fs,
border:cs,font:wo,lineGap:us,rotate:0};function Vf(e,n){let i=3+(e||1)*2;return ue(i*n,3)}function Ff(e,n){let{scale:i,idxs:l}=e.series[0],s=e._data[0],c=e.valToPos(
s[l[0]],i,!0),a=e.valToPos(s[l[1]],i,!0),h=Ee(a-c),d=e.series[n],g=h/(d.points.space*ie);return l[1]-l[0]<=g}var Ci={scale:null,auto:!0,sorted:0,min:ae,max:-ae},
hs=(e,n,i,l,s)=>s,Ri={show:!0,auto:!0,sorted:0,gaps:hs,alpha:1,facets:[ve({},Ci,{scale:"x"}),ve({},Ci,{scale:"y"})]},zi={scale:"y",auto:!0,sorted:0,show:!0,spanGaps:!1,
gaps:hs,alpha:1,points:{show:Ff,filter:null},values:null,min:ae,max:-ae,idxs:[],path:null,clip:null};function Of(e,n,i,l,s){return i/10}var ds={time:!0,auto:!0,
distr:1,log:10,asinh:1,min:null,max:null,dir:1,ori:0},Nf=ve({},ds,{time:!1,ori:1}),Vi={};function ms(e,n){let i=Vi[e];return i||(i={key:e,plots:[],sub(l){i.plots.
push(l)},unsub(l){i.plots=i.plots.filter(s=>s!=l)},pub(l,s,c,a,h,d,g){for(let y=0;y<i.plots.length;y++)i.plots[y]!=s&&i.plots[y].pub(l,s,c,a,h,d,g)}},e!=null&&(Vi[e]=
i)),i}var Al=1,no=2;function tl(e,n,i){let l=e.mode,s=e.series[n],c=l==2?e._data[n]:e._data,a=e.scales,h=e.bbox,d=c[0],g=l==2?c[1]:c[n],y=l==2?a[s.facets[0].scale]:
a[e.series[0].scale],p=l==2?a[s.facets[1].scale]:a[s.scale],w=h.left,P=h.top,L=h.width,O=h.height,H=e.valToPosH,I=e.valToPosV;return y.ori==0?i(s,d,g,y,p,H,I,w,
P,L,O,gn,Pl,Sn,ws,ys):i(s,d,g,y,p,I,H,P,w,O,L,wn,Ll,_o,Ss,_s)}function So(e,n){let i=0,l=0,s=ne(e.bands,po);for(let c=0;c<s.length;c++){let a=s[c];a.series[0]==
n?i=a.dir:a.series[1]==n&&(a.dir==1?l|=1:l|=2)}return[i,l==1?-1:l==2?1:l==3?2:0]}function Hf(e,n,i,l,s){let c=e.mode,a=e.series[n],h=c==2?a.facets[1].scale:a.scale,
d=e.scales[h];return s==-1?d.min:s==1?d.max:d.distr==3?d.dir==1?d.min:d.max:0}function Lt(e,n,i,l,s,c){return tl(e,n,(a,h,d,g,y,p,w,P,L,O,H)=>{let I=a.pxRound,x=g.
dir*(g.ori==0?1:-1),N=g.ori==0?Pl:Ll,b,q;x==1?(b=i,q=l):(b=l,q=i);let D=I(p(h[b],g,O,P)),j=I(w(d[b],y,H,L)),U=I(p(h[q],g,O,P)),Q=I(w(c==1?y.max:y.min,y,H,L)),Y=new Path2D(
s);return N(Y,U,Q),N(Y,D,Q),N(Y,D,j),Y})}function mn(e,n,i,l,s,c){let a=null;if(e.length>0){a=new Path2D;let h=n==0?Sn:_o,d=i;for(let p=0;p<e.length;p++){let w=e[p];
if(w[1]>w[0]){let P=w[0]-d;P>0&&h(a,d,l,P,l+c),d=w[1]}}let g=i+s-d,y=10;g>0&&h(a,d,l-y/2,g,l+c+y)}return a}function Wf(e,n,i){let l=e[e.length-1];l&&l[0]==n?l[1]=
i:e.push([n,i])}function yo(e,n,i,l,s,c,a){let h=[],d=e.length;for(let g=s==1?i:l;g>=i&&g<=l;g+=s)if(n[g]===null){let p=g,w=g;if(s==1)for(;++g<=l&&n[g]===null;)
w=g;else for(;--g>=i&&n[g]===null;)w=g;let P=c(e[p]),L=w==p?P:c(e[w]),O=p-s;P=a<=0&&O>=0&&O<d?c(e[O]):P;let I=w+s;L=a>=0&&I>=0&&I<d?c(e[I]):L,L>=P&&h.push([P,L])}
return h}function Fi(e){return e==0?$i:e==1?Ae:n=>Zt(n,e)}function gs(e){let n=e==0?gn:wn,i=e==0?(s,c,a,h,d,g)=>{s.arcTo(c,a,h,d,g)}:(s,c,a,h,d,g)=>{s.arcTo(a,c,
d,h,g)},l=e==0?(s,c,a,h,d)=>{s.rect(c,a,h,d)}:(s,c,a,h,d)=>{s.rect(a,c,d,h)};return(s,c,a,h,d,g=0,y=0)=>{g==0&&y==0?l(s,c,a,h,d):(g=wt(g,h/2,d/2),y=wt(y,h/2,d/2),
n(s,c+g,a),i(s,c+h,a,c+h,a+d,g),i(s,c+h,a+d,c,a+d,y),i(s,c,a+d,c,a,y),i(s,c,a,c+h,a,g),s.closePath())}}var gn=(e,n,i)=>{e.moveTo(n,i)},wn=(e,n,i)=>{e.moveTo(i,n)},
Pl=(e,n,i)=>{e.lineTo(n,i)},Ll=(e,n,i)=>{e.lineTo(i,n)},Sn=gs(0),_o=gs(1),ws=(e,n,i,l,s,c)=>{e.arc(n,i,l,s,c)},Ss=(e,n,i,l,s,c)=>{e.arc(i,n,l,s,c)},ys=(e,n,i,l,s,c,a)=>{
e.bezierCurveTo(n,i,l,s,c,a)},_s=(e,n,i,l,s,c,a)=>{e.bezierCurveTo(i,n,s,l,a,c)};function ks(e){return(n,i,l,s,c)=>tl(n,i,(a,h,d,g,y,p,w,P,L,O,H)=>{let{pxRound:I,
points:x}=a,N,b;g.ori==0?(N=gn,b=ws):(N=wn,b=Ss);let q=ue(x.width*ie,3),D=(x.size-x.width)/2*ie,j=ue(D*2,3),U=new Path2D,Q=new Path2D,{left:Y,top:v,width:K,height:C}=n.
bbox;Sn(Q,Y-j,v-j,K+j*2,C+j*2);let G=F=>{if(d[F]!=null){let ee=I(p(h[F],g,O,P)),V=I(w(d[F],y,H,L));N(U,ee+D,V),b(U,ee,V,D,0,rn*2)}};if(c)c.forEach(G);else for(let F=l;F<=
s;F++)G(F);return{stroke:q>0?U:null,fill:U,clip:Q,flags:Al|no}})}function xs(e){return(n,i,l,s,c,a)=>{l!=s&&(c!=l&&a!=l&&e(n,i,l),c!=s&&a!=s&&e(n,i,s),e(n,i,a))}}
var If=xs(Pl),Gf=xs(Ll);function bs(e){let n=ne(e?.alignGaps,0);return(i,l,s,c)=>tl(i,l,(a,h,d,g,y,p,w,P,L,O,H)=>{[s,c]=un(d,s,c);let I=a.pxRound,x=C=>I(p(C,g,O,
P)),N=C=>I(w(C,y,H,L)),b,q;g.ori==0?(b=Pl,q=If):(b=Ll,q=Gf);let D=g.dir*(g.ori==0?1:-1),j={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Al},U=j.
stroke,Q=!1;if(c-s>=O*4){let C=R=>i.posToVal(R,g.key,!0),G=null,F=null,ee,V,Ue,we=x(h[D==1?s:c]),te=x(h[s]),fe=x(h[c]),Z=C(D==1?te+1:fe-1);for(let R=D==1?s:c;R>=
s&&R<=c;R+=D){let Te=h[R],Se=(D==1?Te<Z:Te>Z)?we:x(Te),se=d[R];Se==we?se!=null?(V=se,G==null?(b(U,Se,N(V)),ee=G=F=V):V<G?G=V:V>F&&(F=V)):se===null&&(Q=!0):(G!=null&&
q(U,we,N(G),N(F),N(ee),N(V)),se!=null?(V=se,b(U,Se,N(V)),G=F=ee=V):(G=F=null,se===null&&(Q=!0)),we=Se,Z=C(we+D))}G!=null&&G!=F&&Ue!=we&&q(U,we,N(G),N(F),N(ee),N(
V))}else for(let C=D==1?s:c;C>=s&&C<=c;C+=D){let G=d[C];G===null?Q=!0:G!=null&&b(U,x(h[C]),N(G))}let[v,K]=So(i,l);if(a.fill!=null||v!=0){let C=j.fill=new Path2D(
U),G=a.fillTo(i,l,a.min,a.max,v),F=N(G),ee=x(h[s]),V=x(h[c]);D==-1&&([V,ee]=[ee,V]),b(C,V,F),b(C,ee,F)}if(!a.spanGaps){let C=[];Q&&C.push(...yo(h,d,s,c,D,x,n)),
j.gaps=C=a.gaps(i,l,s,c,C),j.clip=mn(C,g.ori,P,L,O,H)}return K!=0&&(j.band=K==2?[Lt(i,l,s,c,U,-1),Lt(i,l,s,c,U,1)]:Lt(i,l,s,c,U,K)),j})}function Bf(e){let n=ne(
e.align,1),i=ne(e.ascDesc,!1),l=ne(e.alignGaps,0),s=ne(e.extend,!1);return(c,a,h,d)=>tl(c,a,(g,y,p,w,P,L,O,H,I,x,N)=>{[h,d]=un(p,h,d);let b=g.pxRound,{left:q,width:D}=c.
bbox,j=te=>b(L(te,w,x,H)),U=te=>b(O(te,P,N,I)),Q=w.ori==0?Pl:Ll,Y={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Al},v=Y.stroke,K=w.dir*(w.ori==
0?1:-1),C=U(p[K==1?h:d]),G=j(y[K==1?h:d]),F=G,ee=G;s&&n==-1&&(ee=q,Q(v,ee,C)),Q(v,G,C);for(let te=K==1?h:d;te>=h&&te<=d;te+=K){let fe=p[te];if(fe==null)continue;
let Z=j(y[te]),R=U(fe);n==1?Q(v,Z,C):Q(v,F,R),Q(v,Z,R),C=R,F=Z}let V=F;s&&n==1&&(V=q+D,Q(v,V,C));let[Ue,we]=So(c,a);if(g.fill!=null||Ue!=0){let te=Y.fill=new Path2D(
v),fe=g.fillTo(c,a,g.min,g.max,Ue),Z=U(fe);Q(te,V,Z),Q(te,ee,Z)}if(!g.spanGaps){let te=[];te.push(...yo(y,p,h,d,K,j,l));let fe=g.width*ie/2,Z=i||n==1?fe:-fe,R=i||
n==-1?-fe:fe;te.forEach(Te=>{Te[0]+=Z,Te[1]+=R}),Y.gaps=te=g.gaps(c,a,h,d,te),Y.clip=mn(te,w.ori,H,I,x,N)}return we!=0&&(Y.band=we==2?[Lt(c,a,h,d,v,-1),Lt(c,a,h,
d,v,1)]:Lt(c,a,h,d,v,we)),Y})}function Oi(e,n,i,l,s,c,a=ae){if(e.length>1){let h=null;for(let d=0,g=1/0;d<e.length;d++)if(n[d]!==void 0){if(h!=null){let y=Ee(e[d]-
e[h]);y<g&&(g=y,a=Ee(i(e[d],l,s,c)-i(e[h],l,s,c)))}h=d}}return a}function Yf(e){e=e||Ul;let n=ne(e.size,[.6,ae,1]),i=e.align||0,l=e.gap||0,s=e.radius;s=s==null?
[0,0]:typeof s=="number"?[s,0]:s;let c=X(s),a=1-n[0],h=ne(n[1],ae),d=ne(n[2],1),g=ne(e.disp,Ul),y=ne(e.each,P=>{}),{fill:p,stroke:w}=g;return(P,L,O,H)=>tl(P,L,(I,x,N,b,q,D,j,U,Q,Y,v)=>{
let K=I.pxRound,C=i,G=l*ie,F=h*ie,ee=d*ie,V,Ue;b.ori==0?[V,Ue]=c(P,L):[Ue,V]=c(P,L);let we=b.dir*(b.ori==0?1:-1),te=b.ori==0?Sn:_o,fe=b.ori==0?y:(A,pe,Me,il,Gt,yt,Bt)=>{
y(A,pe,Me,Gt,il,Bt,yt)},Z=ne(P.bands,po).find(A=>A.series[0]==L),R=Z!=null?Z.dir:0,Te=I.fillTo(P,L,I.min,I.max,R),He=K(j(Te,q,v,Q)),Se,se,at,qe=Y,_e=K(I.width*ie),
St=!1,Mt=null,lt=null,Dt=null,ll=null;p!=null&&(_e==0||w!=null)&&(St=!0,Mt=p.values(P,L,O,H),lt=new Map,new Set(Mt).forEach(A=>{A!=null&&lt.set(A,new Path2D)}),
_e>0&&(Dt=w.values(P,L,O,H),ll=new Map,new Set(Dt).forEach(A=>{A!=null&&ll.set(A,new Path2D)})));let{x0:nl,size:Cl}=g;if(nl!=null&&Cl!=null){C=1,x=nl.values(P,L,
O,H),nl.unit==2&&(x=x.map(Me=>P.posToVal(U+Me*Y,b.key,!0)));let A=Cl.values(P,L,O,H);Cl.unit==2?se=A[0]*Y:se=D(A[0],b,Y,U)-D(0,b,Y,U),qe=Oi(x,N,D,b,Y,U,qe),at=qe-
se+G}else qe=Oi(x,N,D,b,Y,U,qe),at=qe*a+G,se=qe-at;at<1&&(at=0),_e>=se/2&&(_e=0),at<5&&(K=$i);let Kl=at>0,Wt=qe-at-(Kl?_e:0);se=K(eo(Wt,ee,F)),Se=(C==0?se/2:C==
we?0:se)-C*we*((C==0?G/2:0)+(Kl?_e/2:0));let We={stroke:null,fill:null,clip:null,band:null,gaps:null,flags:0},ol=St?null:new Path2D,At=null;if(Z!=null)At=P.data[Z.
series[1]];else{let{y0:A,y1:pe}=g;A!=null&&pe!=null&&(N=pe.values(P,L,O,H),At=A.values(P,L,O,H))}let It=V*se,$=Ue*se;for(let A=we==1?O:H;A>=O&&A<=H;A+=we){let pe=N[A];
if(pe==null)continue;if(At!=null){let $e=At[A]??0;if(pe-$e==0)continue;He=j($e,q,v,Q)}let Me=b.distr!=2||g!=null?x[A]:A,il=D(Me,b,Y,U),Gt=j(ne(pe,Te),q,v,Q),yt=K(
il-Se),Bt=K(Ye(Gt,He)),je=K(wt(Gt,He)),nt=Bt-je;if(pe!=null){let $e=pe<0?$:It,ut=pe<0?It:$;St?(_e>0&&Dt[A]!=null&&te(ll.get(Dt[A]),yt,je+et(_e/2),se,Ye(0,nt-_e),
$e,ut),Mt[A]!=null&&te(lt.get(Mt[A]),yt,je+et(_e/2),se,Ye(0,nt-_e),$e,ut)):te(ol,yt,je+et(_e/2),se,Ye(0,nt-_e),$e,ut),fe(P,L,A,yt-_e/2,je,se+_e,nt)}}return _e>0?
We.stroke=St?ll:ol:St||(We._fill=I.width==0?I._fill:I._stroke??I._fill,We.width=0),We.fill=St?lt:ol,We})}function Uf(e,n){let i=ne(n?.alignGaps,0);return(l,s,c,a)=>tl(
l,s,(h,d,g,y,p,w,P,L,O,H,I)=>{[c,a]=un(g,c,a);let x=h.pxRound,N=V=>x(w(V,y,H,L)),b=V=>x(P(V,p,I,O)),q,D,j;y.ori==0?(q=gn,j=Pl,D=ys):(q=wn,j=Ll,D=_s);let U=y.dir*
(y.ori==0?1:-1),Q=N(d[U==1?c:a]),Y=Q,v=[],K=[];for(let V=U==1?c:a;V>=c&&V<=a;V+=U)if(g[V]!=null){let we=d[V],te=N(we);v.push(Y=te),K.push(b(g[V]))}let C={stroke:e(
v,K,q,j,D,x),fill:null,clip:null,band:null,gaps:null,flags:Al},G=C.stroke,[F,ee]=So(l,s);if(h.fill!=null||F!=0){let V=C.fill=new Path2D(G),Ue=h.fillTo(l,s,h.min,
h.max,F),we=b(Ue);j(V,Y,we),j(V,Q,we)}if(!h.spanGaps){let V=[];V.push(...yo(d,g,c,a,U,N,i)),C.gaps=V=h.gaps(l,s,c,a,V),C.clip=mn(V,y.ori,L,O,H,I)}return ee!=0&&
(C.band=ee==2?[Lt(l,s,c,a,G,-1),Lt(l,s,c,a,G,1)]:Lt(l,s,c,a,G,ee)),C})}function $f(e){return Uf(Kf,e)}function Kf(e,n,i,l,s,c){let a=e.length;if(a<2)return null;
let h=new Path2D;if(i(h,e[0],n[0]),a==2)l(h,e[1],n[1]);else{let d=Array(a),g=Array(a-1),y=Array(a-1),p=Array(a-1);for(let w=0;w<a-1;w++)y[w]=n[w+1]-n[w],p[w]=e[w+
1]-e[w],g[w]=y[w]/p[w];d[0]=g[0];for(let w=1;w<a-1;w++)g[w]===0||g[w-1]===0||g[w-1]>0!=g[w]>0?d[w]=0:(d[w]=3*(p[w-1]+p[w])/((2*p[w]+p[w-1])/g[w-1]+(p[w]+2*p[w-1])/
g[w]),isFinite(d[w])||(d[w]=0));d[a-1]=g[a-2];for(let w=0;w<a-1;w++)s(h,e[w]+p[w]/3,n[w]+d[w]*p[w]/3,e[w+1]-p[w]/3,n[w+1]-d[w+1]*p[w]/3,e[w+1],n[w+1])}return h}
var oo=new Set;function Ni(){for(let e of oo)e.syncRect(!0)}El&&(Xt(Mr,bl,Ni),Xt(Ar,bl,Ni,!0),Xt(fn,bl,()=>{Pe.pxRatio=ie}));var qf=bs(),jf=ks();function Hi(e,n,i,l){
return(l?[e[0],e[1]].concat(e.slice(2)):[e[0]].concat(e.slice(1))).map((c,a)=>io(c,a,n,i))}function Zf(e,n){return e.map((i,l)=>l==0?{}:ve({},n,i))}function io(e,n,i,l){
return ve({},n==0?i:l,e)}function vs(e,n,i){return n==null?Tl:[n,i]}var Jf=vs;function Qf(e,n,i){return n==null?Tl:cn(n,i,ao,!0)}function Ts(e,n,i,l){return n==
null?Tl:pn(n,i,e.scales[l].log,!1)}var Xf=Ts;function Ms(e,n,i,l){return n==null?Tl:co(n,i,e.scales[l].log,!1)}var ec=Ms;function tc(e,n,i,l,s){let c=Ye(wi(e),wi(
n)),a=n-e,h=gt(s/l*a,i);do{let d=i[h],g=l*d/a;if(g>=s&&c+(d<5?Nt.get(d):0)<=17)return[d,g]}while(++h<i.length);return[0,0]}function Wi(e){let n,i;return e=e.replace(
/(\d+)px/,(l,s)=>(n=Ae((i=+s)*ie))+"px"),[e,n,i]}function lc(e){e.show&&[e.font,e.labelFont].forEach(n=>{let i=ue(n[2]*ie,1);n[0]=n[0].replace(/[0-9.]+px/,i+"px"),
n[1]=i})}function Pe(e,n,i){let l={mode:ne(e.mode,1)},s=l.mode;function c(t,o,r,f){let u=o.valToPct(t);return f+r*(o.dir==-1?1-u:u)}function a(t,o,r,f){let u=o.
valToPct(t);return f+r*(o.dir==-1?u:1-u)}function h(t,o,r,f){return o.ori==0?c(t,o,r,f):a(t,o,r,f)}l.valToPosH=c,l.valToPosV=a;let d=!1;l.status=0;let g=l.root=
ft(fr);if(e.id!=null&&(g.id=e.id),Xe(g,e.class),e.title){let t=ft(ur,g);t.textContent=e.title}let y=mt("canvas"),p=l.ctx=y.getContext("2d"),w=ft(pr,g);Xt("click",
w,t=>{t.target===L&&(he!=gl||ye!=wl)&&Oe.click(l,t)},!0);let P=l.under=ft(hr,w);w.appendChild(y);let L=l.over=ft(dr,w);e=Ml(e);let O=+ne(e.pxAlign,1),H=Fi(O);(e.
plugins||[]).forEach(t=>{t.opts&&(e=t.opts(l,e)||e)});let I=e.ms||.001,x=l.series=s==1?Hi(e.series||[],Pi,zi,!1):Zf(e.series||[null],Ri),N=l.axes=Hi(e.axes||[],
Ei,Di,!0),b=l.scales={},q=l.bands=e.bands||[];q.forEach(t=>{t.fill=X(t.fill||null),t.dir=ne(t.dir,-1)});let D=s==2?x[1].facets[0].scale:x[0].scale,j={axes:Ks,series:Gs},
U=(e.drawOrder||["axes","series"]).map(t=>j[t]);function Q(t){let o=t.distr==3?r=>Pt(r>0?r:t.clamp(l,r,t.min,t.max,t.key)):t.distr==4?r=>$n(r,t.asinh):t.distr==
100?r=>t.fwd(r):r=>r;return r=>{let f=o(r),{_min:u,_max:m}=t,S=m-u;return(f-u)/S}}function Y(t){let o=b[t];if(o==null){let r=(e.scales||Ul)[t]||Ul;if(r.from!=null){
Y(r.from);let f=ve({},b[r.from],r,{key:t});f.valToPct=Q(f),b[t]=f}else{o=b[t]=ve({},t==D?ds:Nf,r),o.key=t;let f=o.time,u=o.range,m=Ot(u);if((t!=D||s==2&&!f)&&(m&&
(u[0]==null||u[1]==null)&&(u={min:u[0]==null?di:{mode:1,hard:u[0],soft:u[0]},max:u[1]==null?di:{mode:1,hard:u[1],soft:u[1]}},m=!1),!m&&dn(u))){let S=u;u=(_,k,T)=>k==
null?Tl:cn(k,T,S)}o.range=X(u||(f?Jf:t==D?o.distr==3?Xf:o.distr==4?ec:vs:o.distr==3?Ts:o.distr==4?Ms:Qf)),o.auto=X(m?!1:o.auto),o.clamp=X(o.clamp||Of),o._min=o.
_max=null,o.valToPct=Q(o)}}}Y("x"),Y("y"),s==1&&x.forEach(t=>{Y(t.scale)}),N.forEach(t=>{Y(t.scale)});for(let t in e.scales)Y(t);let v=b[D],K=v.distr,C,G;v.ori==
0?(Xe(g,cr),C=c,G=a):(Xe(g,ar),C=a,G=c);let F={};for(let t in b){let o=b[t];(o.min!=null||o.max!=null)&&(F[t]={min:o.min,max:o.max},o.min=o.max=null)}let ee=e.tzDate||
(t=>new Date(Ae(t/I))),V=e.fmtDate||ho,Ue=I==1?af(ee):hf(ee),we=Ti(ee,vi(I==1?cf:pf,V)),te=Ai(ee,Mi(mf,V)),fe=[],Z=l.legend=ve({},Sf,e.legend),R=l.cursor=ve({},
vf,{drag:{y:s==2}},e.cursor),Te=Z.show,He=R.show,Se=Z.markers;Z.idxs=fe,Se.width=X(Se.width),Se.dash=X(Se.dash),Se.stroke=X(Se.stroke),Se.fill=X(Se.fill);let se,
at,qe,_e=[],St=[],Mt,lt=!1,Dt={};if(Z.live){let t=x[1]?x[1].values:null;lt=t!=null,Mt=lt?t(l,1,0):{_:0};for(let o in Mt)Dt[o]=ro}if(Te)if(se=mt("table",_r,g),qe=
mt("tbody",null,se),Z.mount(l,se),lt){at=mt("thead",null,se,qe);let t=mt("tr",null,at);mt("th",null,t);for(var ll in Mt)mt("th",ti,t).textContent=ll}else Xe(se,
xr),Z.live&&Xe(se,kr);let nl={show:!0},Cl={show:!1};function Kl(t,o){if(o==0&&(lt||!Z.live||s==2))return Tl;let r=[],f=mt("tr",br,qe,qe.childNodes[o]);Xe(f,t.class),
t.show||Xe(f,Qt);let u=mt("th",null,f);if(Se.show){let _=ft(vr,u);if(o>0){let k=Se.width(l,o);k&&(_.style.border=k+"px "+Se.dash(l,o)+" "+Se.stroke(l,o)),_.style.
background=Se.fill(l,o)}}let m=ft(ti,u);t.label instanceof HTMLElement?m.appendChild(t.label):m.textContent=t.label,o>0&&(Se.show||(m.style.color=t.width>0?Se.stroke(
l,o):Se.fill(l,o)),We("click",u,_=>{if(R._lock)return;Ut(_);let k=x.indexOf(t);if((_.ctrlKey||_.metaKey)!=Z.isolate){let T=x.some((M,E)=>E>0&&E!=k&&M.show);x.forEach(
(M,E)=>{E>0&&kt(E,T?E==k?nl:Cl:nl,!0,be.setSeries)})}else kt(k,{show:!t.show},!0,be.setSeries)},!1),rl&&We(ii,u,_=>{R._lock||(Ut(_),kt(x.indexOf(t),yl,!0,be.setSeries))},
!1));for(var S in Mt){let _=mt("td",Tr,f);_.textContent="--",r.push(_)}return[f,r]}let Wt=new Map;function We(t,o,r,f=!0){let u=Wt.get(o)||{},m=R.bind[t](l,o,r,
f);m&&(Xt(t,o,u[t]=m),Wt.set(o,u))}function ol(t,o,r){let f=Wt.get(o)||{};for(let u in f)(t==null||u==t)&&(Xn(u,o,f[u]),delete f[u]);t==null&&Wt.delete(o)}let At=0,
It=0,$=0,A=0,pe=0,Me=0,il=pe,Gt=Me,yt=$,Bt=A,je=0,nt=0,$e=0,ut=0;l.bbox={};let _n=!1,ql=!1,sl=!1,Yt=!1,jl=!1,ot=!1;function kn(t,o,r){(r||t!=l.width||o!=l.height)&&
vo(t,o),pl(!1),sl=!0,ql=!0,hl()}function vo(t,o){l.width=At=$=t,l.height=It=A=o,pe=Me=0,Vs(),Fs();let r=l.bbox;je=r.left=Zt(pe*ie,.5),nt=r.top=Zt(Me*ie,.5),$e=r.
width=Zt($*ie,.5),ut=r.height=Zt(A*ie,.5)}let Cs=3;function Rs(){let t=!1,o=0;for(;!t;){o++;let r=Us(o),f=$s(o);t=o==Cs||r&&f,t||(vo(l.width,l.height),ql=!0)}}function zs({
width:t,height:o}){kn(t,o)}l.setSize=zs;function Vs(){let t=!1,o=!1,r=!1,f=!1;N.forEach((u,m)=>{if(u.show&&u._show){let{side:S,_size:_}=u,k=S%2,T=u.label!=null?
u.labelSize:0,M=_+T;M>0&&(k?($-=M,S==3?(pe+=M,f=!0):r=!0):(A-=M,S==0?(Me+=M,t=!0):o=!0))}}),$t[0]=t,$t[1]=r,$t[2]=o,$t[3]=f,$-=Ct[1]+Ct[3],pe+=Ct[3],A-=Ct[2]+Ct[0],
Me+=Ct[0]}function Fs(){let t=pe+$,o=Me+A,r=pe,f=Me;function u(m,S){switch(m){case 1:return t+=S,t-S;case 2:return o+=S,o-S;case 3:return r-=S,r+S;case 0:return f-=
S,f+S}}N.forEach((m,S)=>{if(m.show&&m._show){let _=m.side;m._pos=u(_,m._size),m.label!=null&&(m._lpos=u(_,m.labelSize))}})}if(R.dataIdx==null){let t=R.hover,o=t.
skip=new Set(t.skip??[]);o.add(void 0);let r=t.prox=X(t.prox),f=t.bias??=0;R.dataIdx=(u,m,S,_)=>{if(m==0)return S;let k=S,T=r(u,m,S,_)??ae,M=T>=0&&T<ae,E=v.ori==
0?$:A,B=R.left,oe=n[0],le=n[m];if(o.has(le[S])){k=null;let J=null,W=null,z;if(f==0||f==-1)for(z=S;J==null&&z-- >0;)o.has(le[z])||(J=z);if(f==0||f==1)for(z=S;W==
null&&z++<le.length;)o.has(le[z])||(W=z);if(J!=null||W!=null)if(M){let me=J==null?-1/0:C(oe[J],v,E,0),ke=W==null?1/0:C(oe[W],v,E,0),Ve=B-me,ce=ke-B;Ve<=ce?Ve<=T&&
(k=J):ce<=T&&(k=W)}else k=W==null?J:J==null?W:S-J<=W-S?J:W}else M&&Ee(B-C(oe[S],v,E,0))>T&&(k=null);return k}}let Ut=t=>{R.event=t};R.idxs=fe,R._lock=!1;let Ne=R.
points;Ne.show=X(Ne.show),Ne.size=X(Ne.size),Ne.stroke=X(Ne.stroke),Ne.width=X(Ne.width),Ne.fill=X(Ne.fill);let _t=l.focus=ve({},e.focus||{alpha:.3},R.focus),rl=_t.
prox>=0,fl=rl&&Ne.one,it=[],cl=[],al=[];function To(t,o){let r=Ne.show(l,o);if(r instanceof HTMLElement)return Xe(r,yr),Xe(r,t.class),Tt(r,-10,-10,$,A),L.insertBefore(
r,it[o]),r}function Mo(t,o){if(s==1||o>0){let r=s==1&&b[t.scale].time,f=t.value;t.value=r?_i(f)?Ai(ee,Mi(f,V)):f||te:f||zf,t.label=t.label||(r?Mf:Tf)}if(fl||o>0){
t.width=t.width==null?1:t.width,t.paths=t.paths||qf||Or,t.fillTo=X(t.fillTo||Hf),t.pxAlign=+ne(t.pxAlign,O),t.pxRound=Fi(t.pxAlign),t.stroke=X(t.stroke||null),t.
fill=X(t.fill||null),t._stroke=t._fill=t._paths=t._focus=null;let r=Vf(Ye(1,t.width),1),f=t.points=ve({},{size:r,width:Ye(1,r*.2),stroke:t.stroke,space:r*2,paths:jf,
_stroke:null,_fill:null},t.points);f.show=X(f.show),f.filter=X(f.filter),f.fill=X(f.fill),f.stroke=X(f.stroke),f.paths=X(f.paths),f.pxAlign=t.pxAlign}if(Te){let r=Kl(
t,o);_e.splice(o,0,r[0]),St.splice(o,0,r[1]),Z.values.push(null)}if(He){fe.splice(o,0,null);let r=null;fl?o==0&&(r=To(t,o)):o>0&&(r=To(t,o)),it.splice(o,0,r),cl.
splice(o,0,0),al.splice(o,0,0)}ze("addSeries",o)}function Os(t,o){o=o??x.length,t=s==1?io(t,o,Pi,zi):io(t,o,{},Ri),x.splice(o,0,t),Mo(x[o],o)}l.addSeries=Os;function Ns(t){
if(x.splice(t,1),Te){Z.values.splice(t,1),St.splice(t,1);let o=_e.splice(t,1)[0];ol(null,o.firstChild),o.remove()}He&&(fe.splice(t,1),it.splice(t,1)[0].remove(),
cl.splice(t,1),al.splice(t,1)),ze("delSeries",t)}l.delSeries=Ns;let $t=[!1,!1,!1,!1];function Hs(t,o){if(t._show=t.show,t.show){let r=t.side%2,f=b[t.scale];f==null&&
(t.scale=r?x[1].scale:D,f=b[t.scale]);let u=f.time;t.size=X(t.size),t.space=X(t.space),t.rotate=X(t.rotate),Ot(t.incrs)&&t.incrs.forEach(S=>{!Nt.has(S)&&Nt.set(
S,ji(S))}),t.incrs=X(t.incrs||(f.distr==2?sf:u?I==1?ff:uf:Jt)),t.splits=X(t.splits||(u&&f.distr==1?Ue:f.distr==3?to:f.distr==4?Pf:Ef)),t.stroke=X(t.stroke),t.grid.
stroke=X(t.grid.stroke),t.ticks.stroke=X(t.ticks.stroke),t.border.stroke=X(t.border.stroke);let m=t.values;t.values=Ot(m)&&!Ot(m[0])?X(m):u?Ot(m)?Ti(ee,vi(m,V)):
_i(m)?df(ee,m):m||we:m||Af,t.filter=X(t.filter||(f.distr>=3&&f.log==10?Cf:f.distr==3&&f.log==2?Rf:Ki)),t.font=Wi(t.font),t.labelFont=Wi(t.labelFont),t._size=t.size(
l,null,o,0),t._space=t._rotate=t._incrs=t._found=t._splits=t._values=null,t._size>0&&($t[o]=!0,t._el=ft(mr,w))}}function Rl(t,o,r,f){let[u,m,S,_]=r,k=o%2,T=0;return k==
0&&(_||m)&&(T=o==0&&!u||o==2&&!S?Ae(Ei.size/3):0),k==1&&(u||S)&&(T=o==1&&!m||o==3&&!_?Ae(Di.size/2):0),T}let Ao=l.padding=(e.padding||[Rl,Rl,Rl,Rl]).map(t=>X(ne(
t,Rl))),Ct=l._padding=Ao.map((t,o)=>t(l,o,$t,0)),Fe,Le=null,De=null,Zl=s==1?x[0].idxs:null,pt=null,zl=!1;function Eo(t,o){if(n=t??[],l.data=l._data=n,s==2){Fe=0;
for(let r=1;r<x.length;r++)Fe+=n[r][0].length}else{n.length==0&&(l.data=l._data=n=[[]]),pt=n[0],Fe=pt.length;let r=n;if(K==2){r=n.slice();let f=r[0]=Array(Fe);for(let u=0;u<
Fe;u++)f[u]=u}l._data=n=r}if(pl(!0),ze("setData"),K==2&&(sl=!0),o!==!1){let r=v;r.auto(l,zl)?xn():zt(D,r.min,r.max),Yt=Yt||R.left>=0,ot=!0,hl()}}l.setData=Eo;function xn(){
zl=!0;let t,o;s==1&&(Fe>0?(Le=Zl[0]=0,De=Zl[1]=Fe-1,t=n[0][Le],o=n[0][De],K==2?(t=Le,o=De):t==o&&(K==3?[t,o]=pn(t,t,v.log,!1):K==4?[t,o]=co(t,t,v.log,!1):v.time?
o=t+Ae(86400/I):[t,o]=cn(t,o,ao,!0))):(Le=Zl[0]=t=null,De=Zl[1]=o=null)),zt(D,t,o)}let Jl,ul,bn,vn,Tn,Mn,An,En,Pn,Ke;function Po(t,o,r,f,u,m){t??=ni,r??=po,f??=
"butt",u??=ni,m??="round",t!=Jl&&(p.strokeStyle=Jl=t),u!=ul&&(p.fillStyle=ul=u),o!=bn&&(p.lineWidth=bn=o),m!=Tn&&(p.lineJoin=Tn=m),f!=Mn&&(p.lineCap=Mn=f),r!=vn&&
p.setLineDash(vn=r)}function Lo(t,o,r,f){o!=ul&&(p.fillStyle=ul=o),t!=An&&(p.font=An=t),r!=En&&(p.textAlign=En=r),f!=Pn&&(p.textBaseline=Pn=f)}function Ln(t,o,r,f,u=0){
if(f.length>0&&t.auto(l,zl)&&(o==null||o.min==null)){let m=ne(Le,0),S=ne(De,f.length-1),_=r.min==null?Dr(f,m,S,u,t.distr==3):[r.min,r.max];t.min=wt(t.min,r.min=
_[0]),t.max=Ye(t.max,r.max=_[1])}}let Do={min:null,max:null};function Ws(){for(let f in b){let u=b[f];F[f]==null&&(u.min==null||F[D]!=null&&u.auto(l,zl))&&(F[f]=
Do)}for(let f in b){let u=b[f];F[f]==null&&u.from!=null&&F[u.from]!=null&&(F[f]=Do)}F[D]!=null&&pl(!0);let t={};for(let f in F){let u=F[f];if(u!=null){let m=t[f]=
Ml(b[f],Wr);if(u.min!=null)ve(m,u);else if(f!=D||s==2)if(Fe==0&&m.from==null){let S=m.range(l,null,null,f);m.min=S[0],m.max=S[1]}else m.min=ae,m.max=-ae}}if(Fe>
0){x.forEach((f,u)=>{if(s==1){let m=f.scale,S=F[m];if(S==null)return;let _=t[m];if(u==0){let k=_.range(l,_.min,_.max,m);_.min=k[0],_.max=k[1],Le=gt(_.min,n[0]),
De=gt(_.max,n[0]),De-Le>1&&(n[0][Le]<_.min&&Le++,n[0][De]>_.max&&De--),f.min=pt[Le],f.max=pt[De]}else f.show&&f.auto&&Ln(_,S,f,n[u],f.sorted);f.idxs[0]=Le,f.idxs[1]=
De}else if(u>0&&f.show&&f.auto){let[m,S]=f.facets,_=m.scale,k=S.scale,[T,M]=n[u],E=t[_],B=t[k];E!=null&&Ln(E,F[_],m,T,m.sorted),B!=null&&Ln(B,F[k],S,M,S.sorted),
f.min=S.min,f.max=S.max}});for(let f in t){let u=t[f],m=F[f];if(u.from==null&&(m==null||m.min==null)){let S=u.range(l,u.min==ae?null:u.min,u.max==-ae?null:u.max,
f);u.min=S[0],u.max=S[1]}}}for(let f in t){let u=t[f];if(u.from!=null){let m=t[u.from];if(m.min==null)u.min=u.max=null;else{let S=u.range(l,m.min,m.max,f);u.min=
S[0],u.max=S[1]}}}let o={},r=!1;for(let f in t){let u=t[f],m=b[f];if(m.min!=u.min||m.max!=u.max){m.min=u.min,m.max=u.max;let S=m.distr;m._min=S==3?Pt(m.min):S==
4?$n(m.min,m.asinh):S==100?m.fwd(m.min):m.min,m._max=S==3?Pt(m.max):S==4?$n(m.max,m.asinh):S==100?m.fwd(m.max):m.max,o[f]=r=!0}}if(r){x.forEach((f,u)=>{s==2?u>0&&
o.y&&(f._paths=null):o[f.scale]&&(f._paths=null)});for(let f in o)sl=!0,ze("setScale",f);He&&R.left>=0&&(Yt=ot=!0)}for(let f in F)F[f]=null}function Is(t){let o=eo(
Le-1,0,Fe-1),r=eo(De+1,0,Fe-1);for(;t[o]==null&&o>0;)o--;for(;t[r]==null&&r<Fe-1;)r++;return[o,r]}function Gs(){if(Fe>0){let t=x.some(o=>o._focus)&&Ke!=_t.alpha;
t&&(p.globalAlpha=Ke=_t.alpha),x.forEach((o,r)=>{if(r>0&&o.show&&(Co(r,!1),Co(r,!0),o._paths==null)){let f=Ke;Ke!=o.alpha&&(p.globalAlpha=Ke=o.alpha);let u=s==2?
[0,n[r][0].length-1]:Is(n[r]);o._paths=o.paths(l,r,u[0],u[1]),Ke!=f&&(p.globalAlpha=Ke=f)}}),x.forEach((o,r)=>{if(r>0&&o.show){let f=Ke;Ke!=o.alpha&&(p.globalAlpha=
Ke=o.alpha),o._paths!=null&&Ro(r,!1);{let u=o._paths!=null?o._paths.gaps:null,m=o.points.show(l,r,Le,De,u),S=o.points.filter(l,r,m,u);(m||S)&&(o.points._paths=o.
points.paths(l,r,Le,De,S),Ro(r,!0))}Ke!=f&&(p.globalAlpha=Ke=f),ze("drawSeries",r)}}),t&&(p.globalAlpha=Ke=1)}}function Co(t,o){let r=o?x[t].points:x[t];r._stroke=
r.stroke(l,t),r._fill=r.fill(l,t)}function Ro(t,o){let r=o?x[t].points:x[t],{stroke:f,fill:u,clip:m,flags:S,_stroke:_=r._stroke,_fill:k=r._fill,_width:T=r.width}=r.
_paths;T=ue(T*ie,3);let M=null,E=T%2/2;o&&k==null&&(k=T>0?"#fff":_);let B=r.pxAlign==1&&E>0;if(B&&p.translate(E,E),!o){let oe=je-T/2,le=nt-T/2,J=$e+T,W=ut+T;M=new Path2D,
M.rect(oe,le,J,W)}o?Dn(_,T,r.dash,r.cap,k,f,u,S,m):Bs(t,_,T,r.dash,r.cap,k,f,u,S,M,m),B&&p.translate(-E,-E)}function Bs(t,o,r,f,u,m,S,_,k,T,M){let E=!1;k!=0&&q.
forEach((B,oe)=>{if(B.series[0]==t){let le=x[B.series[1]],J=n[B.series[1]],W=(le._paths||Ul).band;Ot(W)&&(W=B.dir==1?W[0]:W[1]);let z,me=null;le.show&&W&&Rr(J,Le,
De)?(me=B.fill(l,oe)||m,z=le._paths.clip):W=null,Dn(o,r,f,u,me,S,_,k,T,M,z,W),E=!0}}),E||Dn(o,r,f,u,m,S,_,k,T,M)}let zo=Al|no;function Dn(t,o,r,f,u,m,S,_,k,T,M,E){
Po(t,o,r,f,u),(k||T||E)&&(p.save(),k&&p.clip(k),T&&p.clip(T)),E?(_&zo)==zo?(p.clip(E),M&&p.clip(M),Xl(u,S),Ql(t,m,o)):_&no?(Xl(u,S),p.clip(E),Ql(t,m,o)):_&Al&&(p.
save(),p.clip(E),M&&p.clip(M),Xl(u,S),p.restore(),Ql(t,m,o)):(Xl(u,S),Ql(t,m,o)),(k||T||E)&&p.restore()}function Ql(t,o,r){r>0&&(o instanceof Map?o.forEach((f,u)=>{
p.strokeStyle=Jl=u,p.stroke(f)}):o!=null&&t&&p.stroke(o))}function Xl(t,o){o instanceof Map?o.forEach((r,f)=>{p.fillStyle=ul=f,p.fill(r)}):o!=null&&t&&p.fill(o)}
function Ys(t,o,r,f){let u=N[t],m;if(f<=0)m=[0,0];else{let S=u._space=u.space(l,t,o,r,f),_=u._incrs=u.incrs(l,t,o,r,f,S);m=tc(o,r,_,f,S)}return u._found=m}function Cn(t,o,r,f,u,m,S,_,k,T){
let M=S%2/2;O==1&&p.translate(M,M),Po(_,S,k,T,_),p.beginPath();let E,B,oe,le,J=u+(f==0||f==3?-m:m);r==0?(B=u,le=J):(E=u,oe=J);for(let W=0;W<t.length;W++)o[W]!=null&&
(r==0?E=oe=t[W]:B=le=t[W],p.moveTo(E,B),p.lineTo(oe,le));p.stroke(),O==1&&p.translate(-M,-M)}function Us(t){let o=!0;return N.forEach((r,f)=>{if(!r.show)return;
let u=b[r.scale];if(u.min==null){r._show&&(o=!1,r._show=!1,pl(!1));return}else r._show||(o=!1,r._show=!0,pl(!1));let m=r.side,S=m%2,{min:_,max:k}=u,[T,M]=Ys(f,_,
k,S==0?$:A);if(M==0)return;let E=u.distr==2,B=r._splits=r.splits(l,f,_,k,T,M,E),oe=u.distr==2?B.map(z=>pt[z]):B,le=u.distr==2?pt[B[1]]-pt[B[0]]:T,J=r._values=r.
values(l,r.filter(l,oe,f,M,le),f,M,le);r._rotate=m==2?r.rotate(l,J,f,M):0;let W=r._size;r._size=ct(r.size(l,J,f,t)),W!=null&&r._size!=W&&(o=!1)}),o}function $s(t){
let o=!0;return Ao.forEach((r,f)=>{let u=r(l,f,$t,t);u!=Ct[f]&&(o=!1),Ct[f]=u}),o}function Ks(){for(let t=0;t<N.length;t++){let o=N[t];if(!o.show||!o._show)continue;
let r=o.side,f=r%2,u,m,S=o.stroke(l,t),_=r==0||r==3?-1:1,[k,T]=o._found;if(o.label!=null){let Ge=o.labelGap*_,Qe=Ae((o._lpos+Ge)*ie);Lo(o.labelFont[0],S,"center",
r==2?"top":li),p.save(),f==1?(u=m=0,p.translate(Qe,Ae(nt+ut/2)),p.rotate((r==3?-rn:rn)/2)):(u=Ae(je+$e/2),m=Qe);let jt=Ui(o.label)?o.label(l,t,k,T):o.label;p.fillText(
jt,u,m),p.restore()}if(T==0)continue;let M=b[o.scale],E=f==0?$e:ut,B=f==0?je:nt,oe=o._splits,le=M.distr==2?oe.map(Ge=>pt[Ge]):oe,J=M.distr==2?pt[oe[1]]-pt[oe[0]]:
k,W=o.ticks,z=o.border,me=W.show?W.size:0,ke=Ae(me*ie),Ve=Ae((o.alignTo==2?o._size-me-o.gap:o.gap)*ie),ce=o._rotate*-rn/180,xe=H(o._pos*ie),Ze=(ke+Ve)*_,Ie=xe+Ze;
m=f==0?Ie:0,u=f==1?Ie:0;let st=o.font[0],ht=o.align==1?kl:o.align==2?Bn:ce>0?kl:ce<0?Bn:f==0?"center":r==3?Bn:kl,bt=ce||f==1?"middle":r==2?"top":li;Lo(st,S,ht,bt);
let Je=o.font[1]*o.lineGap,rt=oe.map(Ge=>H(h(Ge,M,E,B))),dt=o._values;for(let Ge=0;Ge<dt.length;Ge++){let Qe=dt[Ge];if(Qe!=null){f==0?u=rt[Ge]:m=rt[Ge],Qe=""+Qe;
let jt=Qe.indexOf(`
`)==-1?[Qe]:Qe.split(/\n/gm);for(let Be=0;Be<jt.length;Be++){let Xo=jt[Be];ce?(p.save(),p.translate(u,m+Be*Je),p.rotate(ce),p.fillText(Xo,0,0),p.restore()):p.fillText(
Xo,u,m+Be*Je)}}}W.show&&Cn(rt,W.filter(l,le,t,T,J),f,r,xe,ke,ue(W.width*ie,3),W.stroke(l,t),W.dash,W.cap);let vt=o.grid;vt.show&&Cn(rt,vt.filter(l,le,t,T,J),f,f==
0?2:1,f==0?nt:je,f==0?ut:$e,ue(vt.width*ie,3),vt.stroke(l,t),vt.dash,vt.cap),z.show&&Cn([xe],[1],f==0?1:0,f==0?1:2,f==1?nt:je,f==1?ut:$e,ue(z.width*ie,3),z.stroke(
l,t),z.dash,z.cap)}ze("drawAxes")}function pl(t){x.forEach((o,r)=>{r>0&&(o._paths=null,t&&(s==1?(o.min=null,o.max=null):o.facets.forEach(f=>{f.min=null,f.max=null})))})}
let en=!1,Rn=!1,Vl=[];function qs(){Rn=!1;for(let t=0;t<Vl.length;t++)ze(...Vl[t]);Vl.length=0}function hl(){en||(Kr(Vo),en=!0)}function js(t,o=!1){en=!0,Rn=o,t(
l),Vo(),o&&Vl.length>0&&queueMicrotask(qs)}l.batch=js;function Vo(){if(_n&&(Ws(),_n=!1),sl&&(Rs(),sl=!1),ql){if(ge(P,kl,pe),ge(P,"top",Me),ge(P,Il,$),ge(P,Gl,A),
ge(L,kl,pe),ge(L,"top",Me),ge(L,Il,$),ge(L,Gl,A),ge(w,Il,At),ge(w,Gl,It),y.width=Ae(At*ie),y.height=Ae(It*ie),N.forEach(({_el:t,_show:o,_size:r,_pos:f,side:u})=>{
if(t!=null)if(o){let m=u===3||u===0?r:0,S=u%2==1;ge(t,S?"left":"top",f-m),ge(t,S?"width":"height",r),ge(t,S?"top":"left",S?Me:pe),ge(t,S?"height":"width",S?A:$),
Qn(t,Qt)}else Xe(t,Qt)}),Jl=ul=bn=Tn=Mn=An=En=Pn=vn=null,Ke=1,Nl(!0),pe!=il||Me!=Gt||$!=yt||A!=Bt){pl(!1);let t=$/yt,o=A/Bt;if(He&&!Yt&&R.left>=0){R.left*=t,R.top*=
o,dl&&Tt(dl,Ae(R.left),0,$,A),ml&&Tt(ml,0,Ae(R.top),$,A);for(let r=0;r<it.length;r++){let f=it[r];f!=null&&(cl[r]*=t,al[r]*=o,Tt(f,ct(cl[r]),ct(al[r]),$,A))}}if(de.
show&&!jl&&de.left>=0&&de.width>0){de.left*=t,de.width*=t,de.top*=o,de.height*=o;for(let r in Hn)ge(Sl,r,de[r])}il=pe,Gt=Me,yt=$,Bt=A}ze("setSize"),ql=!1}At>0&&
It>0&&(p.clearRect(0,0,y.width,y.height),ze("drawClear"),U.forEach(t=>t()),ze("draw")),de.show&&jl&&(tn(de),jl=!1),He&&Yt&&(qt(null,!0,!1),Yt=!1),Z.show&&Z.live&&
ot&&(On(),ot=!1),d||(d=!0,l.status=1,ze("ready")),zl=!1,en=!1}l.redraw=(t,o)=>{sl=o||!1,t!==!1?zt(D,v.min,v.max):hl()};function zn(t,o){let r=b[t];if(r.from==null){
if(Fe==0){let f=r.range(l,o.min,o.max,t);o.min=f[0],o.max=f[1]}if(o.min>o.max){let f=o.min;o.min=o.max,o.max=f}if(Fe>1&&o.min!=null&&o.max!=null&&o.max-o.min<1e-16)
return;t==D&&r.distr==2&&Fe>0&&(o.min=gt(o.min,n[0]),o.max=gt(o.max,n[0]),o.min==o.max&&o.max++),F[t]=o,_n=!0,hl()}}l.setScale=zn;let Vn,Fn,dl,ml,Fo,Oo,gl,wl,No,
Ho,he,ye,Rt=!1,Oe=R.drag,Ce=Oe.x,Re=Oe.y;He&&(R.x&&(Vn=ft(wr,L)),R.y&&(Fn=ft(Sr,L)),v.ori==0?(dl=Vn,ml=Fn):(dl=Fn,ml=Vn),he=R.left,ye=R.top);let de=l.select=ve(
{show:!0,over:!0,left:0,width:0,top:0,height:0},e.select),Sl=de.show?ft(gr,de.over?L:P):null;function tn(t,o){if(de.show){for(let r in t)de[r]=t[r],r in Hn&&ge(
Sl,r,t[r]);o!==!1&&ze("setSelect")}}l.setSelect=tn;function Zs(t){if(x[t].show)Te&&Qn(_e[t],Qt);else if(Te&&Xe(_e[t],Qt),He){let r=fl?it[0]:it[t];r!=null&&Tt(r,
-10,-10,$,A)}}function zt(t,o,r){zn(t,{min:o,max:r})}function kt(t,o,r,f){o.focus!=null&&tr(t),o.show!=null&&x.forEach((u,m)=>{m>0&&(t==m||t==null)&&(u.show=o.show,
Zs(m),s==2?(zt(u.facets[0].scale,null,null),zt(u.facets[1].scale,null,null)):zt(u.scale,null,null),hl())}),r!==!1&&ze("setSeries",t,o),f&&Hl("setSeries",l,t,o)}
l.setSeries=kt;function Js(t,o){ve(q[t],o)}function Qs(t,o){t.fill=X(t.fill||null),t.dir=ne(t.dir,-1),o=o??q.length,q.splice(o,0,t)}function Xs(t){t==null?q.length=
0:q.splice(t,1)}l.addBand=Qs,l.setBand=Js,l.delBand=Xs;function er(t,o){x[t].alpha=o,He&&it[t]!=null&&(it[t].style.opacity=o),Te&&_e[t]&&(_e[t].style.opacity=o)}
let Et,Vt,Kt,yl={focus:!0};function tr(t){if(t!=Kt){let o=t==null,r=_t.alpha!=1;x.forEach((f,u)=>{if(s==1||u>0){let m=o||u==0||u==t;f._focus=o?null:m,r&&er(u,m?
1:_t.alpha)}}),Kt=t,r&&hl()}}Te&&rl&&We(si,se,t=>{R._lock||(Ut(t),Kt!=null&&kt(null,yl,!0,be.setSeries))});function xt(t,o,r){let f=b[o];r&&(t=t/ie-(f.ori==1?Me:
pe));let u=$;f.ori==1&&(u=A,t=u-t),f.dir==-1&&(t=u-t);let m=f._min,S=f._max,_=t/u,k=m+(S-m)*_,T=f.distr;return T==3?vl(10,k):T==4?Vr(k,f.asinh):T==100?f.bwd(k):
k}function lr(t,o){let r=xt(t,D,o);return gt(r,n[0],Le,De)}l.valToIdx=t=>gt(t,n[0]),l.posToIdx=lr,l.posToVal=xt,l.valToPos=(t,o,r)=>b[o].ori==0?c(t,b[o],r?$e:$,
r?je:0):a(t,b[o],r?ut:A,r?nt:0),l.setCursor=(t,o,r)=>{he=t.left,ye=t.top,qt(null,o,r)};function Wo(t,o){ge(Sl,kl,de.left=t),ge(Sl,Il,de.width=o)}function Io(t,o){
ge(Sl,"top",de.top=t),ge(Sl,Gl,de.height=o)}let Fl=v.ori==0?Wo:Io,Ol=v.ori==1?Wo:Io;function nr(){if(Te&&Z.live)for(let t=s==2?1:0;t<x.length;t++){if(t==0&&lt)continue;
let o=Z.values[t],r=0;for(let f in o)St[t][r++].firstChild.nodeValue=o[f]}}function On(t,o){if(t!=null&&(t.idxs?t.idxs.forEach((r,f)=>{fe[f]=r}):Hr(t.idx)||fe.fill(
t.idx),Z.idx=fe[0]),Te&&Z.live){for(let r=0;r<x.length;r++)(r>0||s==1&&!lt)&&or(r,fe[r]);nr()}ot=!1,o!==!1&&ze("setLegend")}l.setLegend=On;function or(t,o){let r=x[t],
f=t==0&&K==2?pt:n[t],u;lt?u=r.values(l,t,o)??Dt:(u=r.value(l,o==null?null:f[o],t,o),u=u==null?Dt:{_:u}),Z.values[t]=u}function qt(t,o,r){No=he,Ho=ye,[he,ye]=R.move(
l,he,ye),R.left=he,R.top=ye,He&&(dl&&Tt(dl,Ae(he),0,$,A),ml&&Tt(ml,0,Ae(ye),$,A));let f,u=Le>De;Et=ae,Vt=null;let m=v.ori==0?$:A,S=v.ori==1?$:A;if(he<0||Fe==0||
u){f=R.idx=null;for(let _=0;_<x.length;_++){let k=it[_];k!=null&&Tt(k,-10,-10,$,A)}rl&&kt(null,yl,!0,t==null&&be.setSeries),Z.live&&(fe.fill(f),ot=!0)}else{let _,
k,T;s==1&&(_=v.ori==0?he:ye,k=xt(_,D),f=R.idx=gt(k,n[0],Le,De),T=C(n[0][f],v,m,0));let M=-10,E=-10,B=0,oe=0,le=!0,J="",W="";for(let z=s==2?1:0;z<x.length;z++){let me=x[z],
ke=fe[z],Ve=ke==null?null:s==1?n[z][ke]:n[z][1][ke],ce=R.dataIdx(l,z,f,k),xe=ce==null?null:s==1?n[z][ce]:n[z][1][ce];if(ot=ot||xe!=Ve||ce!=ke,fe[z]=ce,z>0&&me.show){
let Ze=ce==null?-10:ce==f?T:C(s==1?n[0][ce]:n[z][0][ce],v,m,0),Ie=xe==null?-10:G(xe,s==1?b[me.scale]:b[me.facets[1].scale],S,0);if(rl&&xe!=null){let st=v.ori==1?
he:ye,ht=Ee(_t.dist(l,z,ce,Ie,st));if(ht<Et){let bt=_t.bias;if(bt!=0){let Je=xt(st,me.scale),rt=xe>=0?1:-1,dt=Je>=0?1:-1;dt==rt&&(dt==1?bt==1?xe>=Je:xe<=Je:bt==
1?xe<=Je:xe>=Je)&&(Et=ht,Vt=z)}else Et=ht,Vt=z}}if(ot||fl){let st,ht;v.ori==0?(st=Ze,ht=Ie):(st=Ie,ht=Ze);let bt,Je,rt,dt,vt,Ge,Qe=!0,jt=Ne.bbox;if(jt!=null){Qe=
!1;let Be=jt(l,z);rt=Be.left,dt=Be.top,bt=Be.width,Je=Be.height}else rt=st,dt=ht,bt=Je=Ne.size(l,z);if(Ge=Ne.fill(l,z),vt=Ne.stroke(l,z),fl)z==Vt&&Et<=_t.prox&&
(M=rt,E=dt,B=bt,oe=Je,le=Qe,J=Ge,W=vt);else{let Be=it[z];Be!=null&&(cl[z]=rt,al[z]=dt,hi(Be,bt,Je,Qe),ui(Be,Ge,vt),Tt(Be,ct(rt),ct(dt),$,A))}}}}if(fl){let z=_t.
prox,me=Kt==null?Et<=z:Et>z||Vt!=Kt;if(ot||me){let ke=it[0];ke!=null&&(cl[0]=M,al[0]=E,hi(ke,B,oe,le),ui(ke,J,W),Tt(ke,ct(M),ct(E),$,A))}}}if(de.show&&Rt)if(t!=
null){let[_,k]=be.scales,[T,M]=be.match,[E,B]=t.cursor.sync.scales,oe=t.cursor.drag;if(Ce=oe._x,Re=oe._y,Ce||Re){let{left:le,top:J,width:W,height:z}=t.select,me=t.
scales[E].ori,ke=t.posToVal,Ve,ce,xe,Ze,Ie,st=_!=null&&T(_,E),ht=k!=null&&M(k,B);st&&Ce?(me==0?(Ve=le,ce=W):(Ve=J,ce=z),xe=b[_],Ze=C(ke(Ve,E),xe,m,0),Ie=C(ke(Ve+
ce,E),xe,m,0),Fl(wt(Ze,Ie),Ee(Ie-Ze))):Fl(0,m),ht&&Re?(me==1?(Ve=le,ce=W):(Ve=J,ce=z),xe=b[k],Ze=G(ke(Ve,B),xe,S,0),Ie=G(ke(Ve+ce,B),xe,S,0),Ol(wt(Ze,Ie),Ee(Ie-
Ze))):Ol(0,S)}else Wn()}else{let _=Ee(No-Fo),k=Ee(Ho-Oo);if(v.ori==1){let B=_;_=k,k=B}Ce=Oe.x&&_>=Oe.dist,Re=Oe.y&&k>=Oe.dist;let T=Oe.uni;T!=null?Ce&&Re&&(Ce=_>=
T,Re=k>=T,!Ce&&!Re&&(k>_?Re=!0:Ce=!0)):Oe.x&&Oe.y&&(Ce||Re)&&(Ce=Re=!0);let M,E;Ce&&(v.ori==0?(M=gl,E=he):(M=wl,E=ye),Fl(wt(M,E),Ee(E-M)),Re||Ol(0,S)),Re&&(v.ori==
1?(M=gl,E=he):(M=wl,E=ye),Ol(wt(M,E),Ee(E-M)),Ce||Fl(0,m)),!Ce&&!Re&&(Fl(0,0),Ol(0,0))}if(Oe._x=Ce,Oe._y=Re,t==null){if(r){if(Qo!=null){let[_,k]=be.scales;be.values[0]=
_!=null?xt(v.ori==0?he:ye,_):null,be.values[1]=k!=null?xt(v.ori==1?he:ye,k):null}Hl(Yn,l,he,ye,$,A,f)}if(rl){let _=r&&be.setSeries,k=_t.prox;Kt==null?Et<=k&&kt(
Vt,yl,!0,_):Et>k?kt(null,yl,!0,_):Vt!=Kt&&kt(Vt,yl,!0,_)}}ot&&(Z.idx=f,On()),o!==!1&&ze("setCursor")}let Ft=null;Object.defineProperty(l,"rect",{get(){return Ft==
null&&Nl(!1),Ft}});function Nl(t=!1){t?Ft=null:(Ft=L.getBoundingClientRect(),ze("syncRect",Ft))}function Go(t,o,r,f,u,m,S){R._lock||Rt&&t!=null&&t.movementX==0&&
t.movementY==0||(Nn(t,o,r,f,u,m,S,!1,t!=null),t!=null?qt(null,!0,!0):qt(o,!0,!1))}function Nn(t,o,r,f,u,m,S,_,k){if(Ft==null&&Nl(!1),Ut(t),t!=null)r=t.clientX-Ft.
left,f=t.clientY-Ft.top;else{if(r<0||f<0){he=-10,ye=-10;return}let[T,M]=be.scales,E=o.cursor.sync,[B,oe]=E.values,[le,J]=E.scales,[W,z]=be.match,me=o.axes[0].side%
2==1,ke=v.ori==0?$:A,Ve=v.ori==1?$:A,ce=me?m:u,xe=me?u:m,Ze=me?f:r,Ie=me?r:f;if(le!=null?r=W(T,le)?h(B,b[T],ke,0):-10:r=ke*(Ze/ce),J!=null?f=z(M,J)?h(oe,b[M],Ve,
0):-10:f=Ve*(Ie/xe),v.ori==1){let st=r;r=f,f=st}}k&&(o==null||o.cursor.event.type==Yn)&&((r<=1||r>=$-1)&&(r=Zt(r,$)),(f<=1||f>=A-1)&&(f=Zt(f,A))),_?(Fo=r,Oo=f,[
gl,wl]=R.move(l,r,f)):(he=r,ye=f)}let Hn={width:0,height:0,left:0,top:0};function Wn(){tn(Hn,!1)}let Bo,Yo,Uo,$o;function Ko(t,o,r,f,u,m,S){Rt=!0,Ce=Re=Oe._x=Oe.
_y=!1,Nn(t,o,r,f,u,m,S,!0,!1),t!=null&&(We(Un,Zn,qo,!1),Hl(oi,l,gl,wl,$,A,null));let{left:_,top:k,width:T,height:M}=de;Bo=_,Yo=k,Uo=T,$o=M}function qo(t,o,r,f,u,m,S){
Rt=Oe._x=Oe._y=!1,Nn(t,o,r,f,u,m,S,!1,!0);let{left:_,top:k,width:T,height:M}=de,E=T>0||M>0,B=Bo!=_||Yo!=k||Uo!=T||$o!=M;if(E&&B&&tn(de),Oe.setScale&&E&&B){let oe=_,
le=T,J=k,W=M;if(v.ori==1&&(oe=k,le=M,J=_,W=T),Ce&&zt(D,xt(oe,D),xt(oe+le,D)),Re)for(let z in b){let me=b[z];z!=D&&me.from==null&&me.min!=ae&&zt(z,xt(J+W,z),xt(J,
z))}Wn()}else R.lock&&(R._lock=!R._lock,qt(o,!0,t!=null));t!=null&&(ol(Un,Zn),Hl(Un,l,he,ye,$,A,null))}function ir(t,o,r,f,u,m,S){if(R._lock)return;Ut(t);let _=Rt;
if(Rt){let k=!0,T=!0,M=10,E,B;v.ori==0?(E=Ce,B=Re):(E=Re,B=Ce),E&&B&&(k=he<=M||he>=$-M,T=ye<=M||ye>=A-M),E&&k&&(he=he<gl?0:$),B&&T&&(ye=ye<wl?0:A),qt(null,!0,!0),
Rt=!1}he=-10,ye=-10,fe.fill(null),qt(null,!0,!0),_&&(Rt=_)}function jo(t,o,r,f,u,m,S){R._lock||(Ut(t),xn(),Wn(),t!=null&&Hl(ri,l,he,ye,$,A,null))}function Zo(){
N.forEach(lc),kn(l.width,l.height,!0)}Xt(fn,bl,Zo);let _l={};_l.mousedown=Ko,_l.mousemove=Go,_l.mouseup=qo,_l.dblclick=jo,_l.setSeries=(t,o,r,f)=>{let u=be.match[2];
r=u(l,o,r),r!=-1&&kt(r,f,!0,!1)},He&&(We(oi,L,Ko),We(Yn,L,Go),We(ii,L,t=>{Ut(t),Nl(!1)}),We(si,L,ir),We(ri,L,jo),oo.add(l),l.syncRect=Nl);let ln=l.hooks=e.hooks||
{};function ze(t,o,r){Rn?Vl.push([t,o,r]):t in ln&&ln[t].forEach(f=>{f.call(null,l,o,r)})}(e.plugins||[]).forEach(t=>{for(let o in t.hooks)ln[o]=(ln[o]||[]).concat(
t.hooks[o])});let Jo=(t,o,r)=>r,be=ve({key:null,setSeries:!1,filters:{pub:Si,sub:Si},scales:[D,x[1]?x[1].scale:null],match:[yi,yi,Jo],values:[null,null]},R.sync);
be.match.length==2&&be.match.push(Jo),R.sync=be;let Qo=be.key,In=ms(Qo);function Hl(t,o,r,f,u,m,S){be.filters.pub(t,o,r,f,u,m,S)&&In.pub(t,o,r,f,u,m,S)}In.sub(l);
function sr(t,o,r,f,u,m,S){be.filters.sub(t,o,r,f,u,m,S)&&_l[t](null,o,r,f,u,m,S)}l.pub=sr;function rr(){In.unsub(l),oo.delete(l),Wt.clear(),Xn(fn,bl,Zo),g.remove(),
se?.remove(),ze("destroy")}l.destroy=rr;function Gn(){ze("init",e,n),Eo(n||e.data,!1),F[D]?zn(D,F[D]):xn(),jl=de.show&&(de.width>0||de.height>0),Yt=ot=!0,kn(e.width,
e.height)}return x.forEach(Mo),N.forEach(Hs),i?i instanceof HTMLElement?(i.appendChild(g),Gn()):i(l,Gn):Gn(),l}Pe.assign=ve;Pe.fmtNum=uo;Pe.rangeNum=cn;Pe.rangeLog=
pn;Pe.rangeAsinh=co;Pe.orient=tl;Pe.pxRatio=ie;Pe.join=$r;Pe.fmtDate=ho,Pe.tzDate=nf;Pe.sync=ms;{Pe.addGap=Wf,Pe.clipGaps=mn;let e=Pe.paths={points:ks};e.linear=
bs,e.stepped=Bf,e.bars=Yf,e.spline=$f}var As=new Intl.NumberFormat("en",{maximumFractionDigits:0}),nc=new Intl.NumberFormat("en",{maximumSignificantDigits:3}),oc=new Intl.NumberFormat("en",{notation:"\
compact",maximumSignificantDigits:3}),ko=e=>(e<100?nc:As).format(e),Es=e=>oc.format(e),xo=e=>`${As.format(e*100)}%`;function bo(e){let n=Math.round(e);return[Math.
floor(n/3600),Math.floor(n/60)%60,n%60].map((l,s)=>l?l+"hms"[s]:"").join("")||"0s"}function Ps(e,n){let i=[...new Set([0,n,...e.flatMap(([s])=>s)])].sort((s,c)=>s-
c),l=e.map(([s,c])=>{let a=0;return i.map(h=>{for(;a<s.length&&s[a]<=h;)a++;return a?c[a-1]:0})});return[i,...l]}var ic=[{title:"Load and capacity, in requests per second",height:220,lines:[{key:"load",label:"Load",colour:"accent",fill:"1c"},{key:"capacity",label:"Capacity",
colour:"ok",dash:[6,3]},{key:"lost",label:"Lost",colour:"bad",fill:"66",hidesZero:!0}]},{title:"Saturation: load divided by capacity",isRatio:!0,lines:[{key:"sa\
turation",label:"Saturation",labelForAll:"Busiest workload",colour:"busy",fill:"1c"}]},{title:"Queue length",lines:[{key:"queue",label:"Messages",colour:"busy",
fill:"1c"}]},{title:"Pods",isCount:!0,lines:[{key:"ready",label:"Ready",colour:"ok",fill:"1c"},{key:"desired",label:"Desired",colour:"faint",dash:[6,3]},{key:"p\
ending",label:"Unscheduled",colour:"busy",fill:"55",hidesZero:!0}]},{title:"Nodes in the cluster",isCount:!0,lines:[{key:"ready_nodes",label:"Ready",colour:"acc\
ent",fill:"1c"},{key:"nodes",label:"Paid for",colour:"faint",dash:[6,3]}]}],sc=150,rc=3,fc=3600,cc=[1,2,5,10,15,30,60,120,300,600,900,1800].concat([1,2,3,6,12,24,
48,96,168,336,720].map(e=>e*fc)),ac=[1,10,100,1e3,1e4,1e5].flatMap(e=>[e,2*e,5*e]),Ls="11px Inter, system-ui, sans-serif",Dl=e=>getComputedStyle(document.documentElement).
getPropertyValue(`--${e}`).trim(),Ds=(e,n)=>Dl(e).replace(/^#(.)(.)(.)$/,"#$1$1$2$2$3$3")+n;function Ht(e,n,i="",l=""){return e.appendChild(Object.assign(document.
createElement(n),{className:i,textContent:l}))}var yn=class{constructor(n,i,l){Object.assign(this,{root:n,data:i,onZoom:l,plots:[],range:[0,i.duration]}),new ResizeObserver(
()=>this.resize()).observe(n)}show(n){for(let l of this.plots.splice(0))l.destroy();this.root.replaceChildren();let i=this.data.variants.map(l=>({...l.nodes,...n?
l.workloads.find(([s])=>s===n)?.[1]:l.all}));for(let l of ic){if(!i.some(y=>l.lines.some(({key:p})=>y[p])))continue;let s=l.lines.map(y=>({...y,label:!n&&y.labelForAll||
y.label})),c=i.map(y=>s.map(({key:p})=>y[p]??[[],[]])),a=c.flat().reduce((y,[,p])=>Math.max(y,...p),0),h=l.isRatio?Math.min(Math.max(a,1),rc):a||1;Ht(this.root,
"h3","",l.title);let d=Ht(this.root,"div",`plots of-${Math.min(i.length,5)}`),g=i.map(()=>Ht(d,"figure"));this.data.variants.forEach((y,p)=>{let w=Ps(c[p],this.
data.duration);this.plots.push(this.draw(g[p],{...l,lines:s,top:h},y,w))})}this.resize()}zoom(n,i){this.range=[n,i];for(let l of this.plots)l.setScale("x",{min:n,
max:i});this.onZoom(n>0||i<this.data.duration)}resize(){for(let n of this.plots){let i=n.root.parentElement.clientWidth;i!==n.width&&n.setSize({width:i,height:n.
height})}}draw(n,i,l,s){let c=this.addLegend(n,i,l,s),a={stroke:Dl("line"),width:1},h={stroke:Dl("faint"),font:Ls,grid:a,ticks:{show:!1},gap:4},d=i.isRatio?xo:Es,
g={width:n.clientWidth,height:i.height??sc,padding:[8,16,0,0],legend:{show:!1},scales:{x:{time:!1,min:this.range[0],max:this.range[1]},y:{range:[0,i.top*1.1]}},
axes:[{...h,size:22,space:64,incrs:cc,values:(p,w)=>w.map(bo)},{...h,size:44,space:24,values:(p,w)=>w.map(d),...i.isCount&&{incrs:ac}}],series:[{},...i.lines.map(
uc)],cursor:{y:!1,points:{show:!1},sync:{key:"simulation"},drag:{setScale:!1,dist:6},bind:{dblclick:()=>()=>this.zoom(0,this.data.duration)}},hooks:{draw:[p=>hc(
p,i,l.events)],setCursor:[p=>c(p.cursor.left<0?null:p.posToVal(p.cursor.left,"x"))],setSelect:[p=>this.zoomToSelection(p)]}},y=s.map((p,w)=>i.lines[w-1]?.hidesZero?
pc(p):p);return new Pe(g,y,n)}zoomToSelection(n){let[i,l]=[0,n.select.width].map(s=>n.posToVal(n.select.left+s,"x"));for(let s of this.plots)s.setSelect({left:0,
top:0,width:0,height:0},!1);l-i>=1&&this.zoom(i,l)}addLegend(n,i,l,[s,...c]){let a=Ht(n,"figcaption","keys");this.data.variants.length>1&&Ht(a,"b","variant",l.name);
let h=i.lines.map(({label:p,colour:w})=>Ht(Ht(a,"span",`key ${w}`,p),"b")),d=Ht(a,"span","clock"),g=p=>(p>=this.data.maxSaturation?">":"")+xo(p),y=i.isRatio?g:ko;
for(let p of h)p.style.width=`${i.isRatio?8:ko(i.top).length+1.5}ch`;return p=>{let w=p===null?-1:s.findLastIndex(P=>P<=p);d.textContent=w<0?"":`at ${bo(p)}`,h.
forEach((P,L)=>P.textContent=w<0?"":y(c[L][w]))}}};function uc({colour:e,fill:n,dash:i}){return{stroke:Dl(e),fill:n&&Ds(e,n),width:1.5,dash:i,points:{show:!1},paths:Pe.
paths.stepped({align:1,ascDesc:!0})}}function pc(e){return e.map((n,i)=>n||e[i-1]?n:null)}function hc(e,n,i){let{ctx:l,bbox:s}=e,c=Pe.pxRatio;l.save(),l.beginPath(),
l.rect(s.left,s.top,s.width,s.height),l.clip(),n.isRatio&&(l.fillStyle=Dl("bad"),l.fillRect(s.left,Math.round(e.valToPos(1,"y",!0)),s.width,c)),Object.assign(l,
{font:Ls.replace("11",11*c),textAlign:"left",textBaseline:"top"});for(let{number:a,start:h,end:d}of i){let[g,y]=[h,d??h].map(p=>Math.round(e.valToPos(p,"x",!0)));
l.fillStyle=Ds("fault","12"),l.fillRect(g,s.top,y-g,s.height),l.fillStyle=Dl("fault"),l.fillRect(g,s.top,c,s.height),l.fillText(a,g+4*c,s.top+c)}l.restore()}var dc="";function mc(e,n){let i=n.flatMap(c=>c.workloads),l=[...new Set(i.map(([c])=>c))],s=new Set(i.filter(([,c])=>c.load).map(([c])=>c));l.sort(new Intl.Collator(
"en",{numeric:!0}).compare),l.length!==1&&e.add(new Option(`All ${l.length} workloads`,dc));for(let c of l)e.add(new Option(c,c));return s.size===1?[...s][0]:e.
value}function gc(e){let n=[...e.nextElementSibling.querySelectorAll("tbody tr")],i=n.map(l=>[...l.cells].map(s=>s.textContent.toLowerCase()).join(" "));e.hidden=
!1,e.oninput=()=>n.forEach((l,s)=>l.hidden=!i[s].includes(e.value.toLowerCase()))}async function wc(){document.querySelectorAll("input.filter").forEach(gc);let e=await ei(
document.getElementById("chart-data").textContent),n=document.getElementById("controls"),[i,l]=n.children,s=new yn(document.getElementById("plots"),e,a=>l.disabled=
!a),c=a=>s.show(i.value=a);n.hidden=!1,c(mc(i,e.variants)),i.onchange=()=>c(i.value),l.onclick=()=>s.zoom(0,e.duration);for(let a of document.querySelectorAll("\
a[data-workload]"))a.onclick=()=>c(a.textContent);matchMedia("(prefers-color-scheme: dark)").onchange=()=>c(i.value)}wc();})();
