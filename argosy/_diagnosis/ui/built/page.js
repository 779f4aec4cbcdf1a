/* Made by `make page`; do not edit. Sources: c8716cfa35f4aace1b886c9107be854c4175b23cf42a0a3075b3a80f5418324c */
/* Includes Preact.

The MIT License (MIT)

Copyright (c) 2015-present Jason Miller

Permission is hereby granted, free of charge, to any person obtaining a copy
of this software and associated documentation files (the "Software"), to deal
in the Software without restriction, including without limitation the rights
to use, copy, modify, merge, publish, distribute, sublicense, and/or sell
copies of the Software, and to permit persons to whom the Software is
furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all
copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR
IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY,
FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE
AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER
LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM,
OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE
SOFTWARE.
*/
(()=>{var S,$t,Tn,Z,et,Ce,Ot,ke,Et,ot,tt,At,pe=Symbol.for("pv"),Pe={},$e=[],Nn=/^m(i|n|o|s|text|space)$/,Tt=Array.isArray,Nt=$e.slice,ne=Object.assign;function te(t){
t&&t.parentNode&&t.remove()}function xe(t,e,n,o,s){var i={type:t,props:e,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:pe,__v:s||++$t,__i:-1,__u:0};return!s&&S.vnode&&S.
vnode(i),i}function k(t){return t.children}function Se(t,e){this.props=t,this.context=e,this.__g=0}function oe(t,e){if(e!=null){for(var n;e<t.__k.length;e++)if((n=t.__k[e])&&
n.__e)return n.__e;if(typeof t.type!="function"||t.props.__P)return null}return t.__&&oe(t.__,t.__i+1)}function nt(t){(8&t.__g||(t.__g|=8,Z.push(t),Ce++))&&et==
S.debounceRendering||((et=S.debounceRendering)||queueMicrotask)(Lt)}function Lt(){try{for(var t,e,n,o,s,i,c,a=1;Z.length;)if(S.__k&&S.__k(),Z.length>a&&Z.sort(Ot),
t=Z.shift(),a=Z.length,t&&8&t.__g&&(s=t.__P)&&(o=(e=t.__v).__e,i=[],c=[],(n=ne({constructor:pe},e)).__v=e.__v+1,S.vnode&&S.vnode(n),st(s,n,e,t.__n,s.namespaceURI,
32&e.__u?[o]:null,i,o||oe(e),32&e.__u,c),n.__v=e.__v,n.__.__k[n.__i]=n,Ut(i,n,c),e.__=e.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(l){return l&&(n.__e=l.__e)})}finally{(Ce=Z.length)&&(et||queueMicrotask)(Lt)}}function It(t,e,n,o,s,i,c,a,l,f,p){var d,_,u,m,h,g,w,b=o.__k||$e;for(Tt(
e)||(e=[e]),l=Ln(n,e,b,l,g=e.length),d=0;d<g;d++)(u=n.__k[d])!=null&&(_=~u.__i&&b[u.__i]||Pe,u.__i=d,w=st(t,u,_,s,i,c,a,l,f,p),m=u.__e,(_.ref!=u.ref||8&_.__u)&&
(_.ref&&rt(_.ref,null,u,_),u.ref&&p.push(u.ref,u.__c||m,u)),h=h||m,!(4&u.__u)||u.__v&&l&&l==_.__e&&typeof u.type=="function"?typeof u.type=="function"&&w!==void 0?
l=w:m&&(l=m.nextSibling):l=Rt(u,l,t,!_.__v),_.__&&(_.__=_.__e=null),u.__u&=-21);return n.__e=h,l}function Ln(t,e,n,o,s){var i,c,a,l,f,p,d,_,u,m=n.length,h=m,g=0,
w=0,b=t.__k=Array(s);for(i=0;i<s;i++)(c=e[i])!=null&&typeof c!="boolean"&&typeof c!="function"?(typeof c!="object"||c.constructor===String?c=b[i]=xe(null,c):Tt(
c)?c=b[i]=xe(k,{children:c}):c.constructor===pe&&c.__b?c=b[i]=xe(c.type,c.props,c.key,c.ref,c.__v):b[i]=c,l=i+g,c.__=t,c.__b=t.__b+1,a=null,~(f=c.__i=In(c,n,l,h))&&
(h--,(a=n[f])&&(a.__u|=2)),a&&a.__v?(c.__u|=16,f==l-1?g--:f==l+1?g++:f!=l&&(f>l?g--:g++,w=1)):(~f||(s>m?g--:s<m&&g++),typeof c.type!="function"&&(c.__u|=4))):b[i]=
null;if(w){for(p=[],d=[],i=0;i<s;i++)if((c=b[i])&&16&c.__u){for(g=0,_=p.length;g<_;)p[u=g+_>>1]<c.__i?g=u+1:_=u;p[g]=c.__i,d[i]=g+1}for(g=p.length;i--;)d[i]&&(d[i]==
g?g--:b[i].__u|=4)}if(h)for(i=0;i<m;i++)!(a=n[i])||2&a.__u||(a.__e==o&&(o=oe(a)),it(a,a));return o}function Rt(t,e,n,o){var s,i,c,a,l;if(typeof t.type=="functio\
n"){if(t.props.__P)return e;if(s=t.__k)for(i=0;i<s.length;i++)(c=s[i])&&(c.__=t,e=Rt(c,e,n,!1));return e}for(e&&!e.parentNode&&(e=oe(t))&&!e.parentNode&&(e=null),
a=t.__e,l=e;l&&l.nodeType==8;)l=l.nextSibling;for(a!=l&&(!o&&n.moveBefore&&a.parentNode?n.moveBefore(a,e):n.insertBefore(a,e||null)),e=a;(e=e&&e.nextSibling)&&e.
nodeType==8&&!e.data.startsWith("$s"););return e}function In(t,e,n,o){var s,i=t.key,c=t.type,a=e[n],l=a&&!(2&a.__u);if(a===null&&i==null||l&&i==a.key&&c==a.type)return n;if(o>(l?1:0)){for(s=n-1;s>=0;s--)if((a=
e[s])&&!(2&a.__u)&&i==a.key&&c==a.type)return s;for(s=n+1;s<e.length;s++)if((a=e[s])&&!(2&a.__u)&&i==a.key&&c==a.type)return s}return-1}function Pt(t,e,n){n==null&&
(n=""),e[0]=="-"?t.setProperty(e,n):t[e]=n}function we(t,e,n,o,s){var i,c;if(e=="style")if(typeof n=="string")t.style.cssText=n;else{if(typeof o=="string"&&(t.style.
cssText=o=""),o)for(e in o)n&&e in n||Pt(t.style,e);if(n)for(e in n)o&&n[e]===o[e]||Pt(t.style,e,n[e])}else if(e[0]=="o"&&e[1]=="n")typeof n!="function"&&(n=null),
(t.__e||(t.__e={}))[e]=n,n&&typeof o=="function"||(c=tt[e]||(tt[e]=Rn(e)),(t.__a||(t.__a={}))[e]=ot,i=e!=(e=e.replace(Et,"$1")),(e=e.slice(2))[0]<"a"&&(e=e.toLowerCase()),
n?t.addEventListener(e,c,i):t.removeEventListener(e,c,i));else{if(s=="http://www.w3.org/2000/svg")e=e.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(e!=
"width"&&e!="height"&&e!="href"&&e!="list"&&e!="form"&&e!="tabIndex"&&e!="download"&&e!="rowSpan"&&e!="colSpan"&&e!="role"&&e!="popover"&&e in t)try{return void(t[e]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&e[4]!="-"?t.removeAttribute(e):t.setAttribute(e,e=="popover"&&n==1?"":n)}}function Rn(t){return function(e){
var n=this.__e;if(n){if(n=n[t],e[ke]==null)e[ke]=ot++;else if(e[ke]<this.__a[t])return;return n(S.event?S.event(e):e)}}}function st(t,e,n,o,s,i,c,a,l,f){var p,d,
_,u,m,h,g,w,b,M,x,Q,ee,fe,y,j,H,B,X=e.type;if(e.constructor!==pe)return null;128&n.__u&&(l=32&n.__u,p=n.__c.__z)&&(e.__u|=l,d=i=[],p.nodeType==8?a=Me(p,i):i.push(
p),a=i[0]||a),(p=S.__b)&&p(e);e:if(typeof X=="function"){_=c.length;try{if(w=e.props,b=(p=X.prototype)&&p.render,M=(p=X.contextType)&&o[p.__c],x=p?M?M.props.value:
p.__:o,(u=n.__c)?(e.__c=u,2&u.__g&&(u.__g|=1)):(b?e.__c=u=new X(w,x):(e.__c=u=new Se(w,x),u.constructor=X,u.render=Un),M&&M.sub(u),u.state||(u.state={}),u.__n=o,
u.__g|=8,u.__h=[],u.__k=[]),b&&(u.__s||(u.__s=u.state),X.getDerivedStateFromProps&&(u.__s==u.state&&(u.__s=ne({},u.__s)),ne(u.__s,X.getDerivedStateFromProps(w,u.
__s)))),m=u.props,h=u.state,u.__v=e,n.__c){if(w!==m&&b&&!X.getDerivedStateFromProps&&u.componentWillReceiveProps&&u.componentWillReceiveProps(w,x),e.__v==n.__v&&
!(8&u.__g)||!(4&u.__g)&&u.shouldComponentUpdate&&u.shouldComponentUpdate(w,u.__s,x)===!1){e.__v!=n.__v&&(u.props=w,u.state=u.__s,u.__g&=-9),e.__e=n.__e,e.__k=n.
__k,e.__k.some(function(F){F&&(F.__=e)}),$e.push.apply(u.__h,u.__k),u.__k=[],u.__h.length&&c.push(u),a=oe(n);break e}u.componentWillUpdate&&u.componentWillUpdate(
w,u.__s,x),b&&u.componentDidUpdate&&u.__h.push(function(){u.componentDidUpdate(m,h,g)})}else b&&!X.getDerivedStateFromProps&&u.componentWillMount&&u.componentWillMount(),
b&&u.componentDidMount&&u.__h.push(u.componentDidMount);u.context=x,u.props=w,u.__P=t,u.__g&=-5,Q=S.__r,ee=b?1:25;do u.__g&=-9,Q&&Q(e),p=u.render(u.props,u.state=
u.__s,u.context);while(8&u.__g&&--ee);b&&($e.push.apply(u.__h,u.__k),u.__k=[]),u.state=u.__s,u.getChildContext&&(o=ne({},o,u.getChildContext())),b&&n.__c&&u.getSnapshotBeforeUpdate&&
(g=u.getSnapshotBeforeUpdate(m,h)),fe=p&&p.type===k&&p.key==null?p.props.children:p,w.__P&&(p=a,s=(t=w.__P).namespaceURI,l=i=null,n.props&&n.props.__P!=t&&(n.__k.
some(function(F){F&&it(F,F)}),n.__k=null),a=n.__k&&oe(n,0)),a=It(t,fe,e,n,o,s,i,c,a,l,f),w.__P&&(e.__e=null,a=p),e.__u&=-161,d&&d.some(te),u.__h.length&&c.push(
u),1&u.__g&&(u.__g&=-4)}catch(F){if(c.length=_,e.__v=null,l||i)if(F&&F.then){if(e.__u|=128|l,i){for(~(H=i.indexOf(a||void 0))||(H=i.length);(B=i[H-1])&&B.nodeType==
8;)H--;for(;H<i.length;H++)if(B=i[H])if(i[H]=null,y){if(B==j)break}else{if(B.nodeType!=8)break;B.data.startsWith("$s")&&(j=Me(y=B))}}if(!y){for(;a&&a.nodeType==
8&&a.nextSibling;)a=a.nextSibling;y=a}(p=Me(y=e.__c.__z||(e.__c.__z=y)))?(e.__e=y,a=p):e.__e=a,a=a&&a.nextSibling}else i&&i.some(te);else e.__e=n.__e;e.__k||(e.
__k=n.__k||[]),e.__k.some(function(Ct){Ct&&(Ct.__=e)}),F&&F.then||Dt(e),(p=n.__c)&&p.__v!=e&&((e.__c=p).__v=e),S.__e(F,e,n)}}else a=e.__e=Dn(n.__e,e,n,o,s,i,c,l,
f,t);return(p=S.diffed)&&p(e),a}function Me(t,e){if(t&&t.nodeType==8&&t.data.startsWith("$s"))for(var n=1;t=t.nextSibling;){if(t.nodeType==8){if(t.data.startsWith(
"$s"))n++;else if(t.data.startsWith("/$s")&&!--n)return t}e&&e.push(t)}}function Dt(t){t&&(t.__c&&(t.__c.__g|=4),t.__k&&t.__k.some(Dt))}function Ut(t,e,n){for(var o=0;o<
n.length;)rt(n[o++],n[o++],n[o++]);S.__c&&S.__c(e,t),t.some(function(s){try{t=s.__h,s.__h=[],t.some(function(i){i.call(s)})}catch(i){S.__e(i,s.__v)}})}function Dn(t,e,n,o,s,i,c,a,l,f){
var p,d,_,u,m,h,g,w,b=n.props||Pe,M=e.props,x=e.type;if(x=="svg"?s="http://www.w3.org/2000/svg":x=="math"?s="http://www.w3.org/1998/Math/MathML":s||(s="http://w\
ww.w3.org/1999/xhtml"),i){for(p=0;p<i.length;p++)if((m=i[p])&&(x?m.localName==x:m.nodeType==3)){t=m,i[p]=null;break}}if(!t){if(w=f.ownerDocument||document,!x)return w.
createTextNode(M);t=w.createElementNS(s,x,M.is?M:f),a&&(S.__m&&S.__m(e,i),a=!1),i=null}if(x){if(f=x=="template"&&t.content||t,i=x=="textarea"&&M.defaultValue!=null?
null:i&&Nt.call(f.childNodes),!a&&i)for(b={},p=0;p<t.attributes.length;p++)b[(m=t.attributes[p]).name]=m.value;for(p in b)m=b[p],p=="dangerouslySetInnerHTML"?_=
m:p=="children"||p in M||p=="value"&&"defaultValue"in M||p=="checked"&&"defaultChecked"in M||we(t,p,null,m,s);for(p in M)m=M[p],p=="children"?u=m:p=="dangerousl\
ySetInnerHTML"?d=m:p=="value"?h=m:p=="checked"?g=m:a&&typeof m!="function"||b[p]===m||we(t,p,m,b[p],s);d?(a||_&&(d.__html==_.__html||d.__html==t.innerHTML)||(t.
innerHTML=d.__html),e.__k=[]):(_&&(t.textContent=""),(x=="foreignObject"||s=="http://www.w3.org/1998/Math/MathML"&&Nn.test(x))&&(s="http://www.w3.org/1999/xhtml"),
It(f,u,e,n,o,s,i,c,i?i[0]:n.__k&&oe(n,0),a,l),i&&i.some(te)),a&&x!="textarea"||(p="value",x=="progress"&&h==null?t.removeAttribute(p):h==null||h===t[p]&&(x!="pr\
ogress"||h)||we(t,p,h,b[p],s),p="checked",g!=null&&g!=t[p]&&we(t,p,g,b[p],s))}else b===M||a&&t.data==M||(t.data=M);return t}function rt(t,e,n,o){try{typeof t=="\
function"?e?e.__x=t(e)||1:o&&(o=o.__c||o.__e)&&(e=o.__x)&&(o.__x=null,typeof e=="function"?e():t(null)):t.current=e}catch(s){S.__e(s,n)}}function it(t,e,n){var o,
s,i,c;if(S.unmount&&S.unmount(t),!(o=t.ref)||o.current&&o.current!=t.__e||rt(o,null,e,t),o=t.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(a){
S.__e(a,e)}o.__P=o.__n=null}if(o=t.__k)for(c=0;c<o.length;c++)o[c]&&it(o[c],e,typeof t.type!="function"||n&&!t.props.__P);n||((o=t.__c)&&(o=o.__z)&&(s=Me(o,i=[]))&&
(o==t.__e&&i.some(te),te(s),te(o)),te(t.__e)),t.__e=t.__c=t.__=null}function Un(t,e,n){return this.constructor(t,n)}function jt(t,e){var n,o,s,i;S.__&&S.__(t,e),
e.nodeType==9&&(e=e.documentElement),o=(n=t&&32&t.__u)?null:e.__k,e.__k=xe(k,{children:[t]}),s=[],i=[],st(e,e.__k,o||Pe,Pe,e.namespaceURI,o?null:e.firstChild?Nt.
call(e.childNodes):null,s,o?o.__e:e.firstChild,n,i),Ut(s,e.__k,i),e.__k.props.children=null}function Ft(t){function e(n){var o,s;return this.getChildContext||(o=new Set,(s={})[e.__c]=this,this.getChildContext=function(){return s},this.shouldComponentUpdate=
function(i){this.props.value!=i.value&&o.forEach(function(c){c.__g|=4,nt(c)})},this.sub=function(i){o.add(i);var c=i.componentWillUnmount;i.componentWillUnmount=
function(){o.delete(i),c&&c.call(i)}}),n.children}return e.__c="__cC"+At++,e.__=t,e.Provider=(e.Consumer=function(n,o){return n.children(o)}).contextType=e,e}S={__e:function(t,e,n,o){for(var s,i,c;e=e.__;)if((s=e.__c)&&(e=s.__v)&&!(1&s.__g)){s.__g|=4;try{if((c=(i=s.constructor)&&i.getDerivedStateFromError)&&s.setState(
i.getDerivedStateFromError(t)),s.componentDidCatch&&(s.componentDidCatch(t,o||{}),c=1),c&&8&s.__g)return void(s.__g|=2)}catch(a){t=a}}throw Ce=0,t}},$t=0,Tn=function(t){
return t!=null&&t.constructor===pe},Se.prototype.setState=function(t,e){var n=this.__s;n&&n!=this.state||(n=this.__s=ne({},this.state)),typeof t=="function"&&(t=
t(ne({},n),this.props)),t&&(ne(n,t),this.__v&&(e&&this.__k.push(e),nt(this)))},Se.prototype.forceUpdate=function(t){this.__v&&(this.__g|=4,t&&this.__h.push(t),nt(
this))},Se.prototype.render=k,Z=[],Ce=0,Ot=function(t,e){return t.__v.__b-e.__v.__b},ke=Symbol(),Et=/(PointerCapture)$|Capture$/i,ot=0,tt={},At=0;var Yt,L,Ht,at=Object.is,de=0,qt=[],Oe=[],E=S,Bt=E.__r,Wt=E.diffed,zt=E.__c,Kt=E.unmount;function ie(t){var e=Yt++;E.__h&&E.__h(L,e,de||t),de=0;var n=L.__H||(L.
__H={__:[],__h:[]});return n.__[e]||(n.__[e]={})}function C(t){return de=1,jn(en,t)}function jn(t,e,n){var o,s=ie(2);return s.t=t,s.__c||(s.__=[n?n(e):en(void 0,
e),function(i){var c=(s.__N||s.__)[0],a=s.t(c,i);at(c,a)||(s.__N=[a,s.__[1]],s.__c.setState({}))}],s.__c=L,L.__f||(L.__f=!0,L.shouldComponentUpdate=(o=L.shouldComponentUpdate,
function(i,c,a){var l=this.__H;if(!l)return!0;var f=!1,p=this.props!=i;if(l.__.some(function(_){_.__N&&(f=!0,at(_.__[0],_.__N[0])||(p=!0))}),o){var d=o.call(this,
i,c,a);return f?d||p:d}return!f||p}))),s.__}function W(t,e){var n=ie(3);!E.__s&&lt(n.__H,e)&&(n.__P=!0,n.__=t,n.u=e,L.__H.__h.push(n))}function T(t,e){var n=ie(
4);!E.__s&&lt(n.__H,e)&&(n.__P=!1,n.__=t,n.u=e,L.__h.push(n))}function $(t){return de=5,O(function(){return{current:t}},[])}function O(t,e){var n=ie(7);return lt(n.__H,e)&&(n.__=t(),n.__H=e),n.__}function Gt(t,e){return de=8,O(function(){return t},e)}function Jt(t){var e=L.context[t.
__c],n=ie(9);return n.c=t,e?(n.__==null&&(n.__=!0,e.sub(L)),e.props.value):t.__}function Zt(){for(var t=ie(11),e=L.__v;!t.__;){var n=e.__c||e,o=n.__m||!e.__&&(n.__m=["P0",0]);o&&(t.__=o[0]+"-"+o[1]++),e=e.__}return t.__}function Qt(t){for(var e,
n=[],o=function(){try{me(e)}catch(s){t?E.__e(s,{__:(e=e.__P)&&e.__v}):(e.__c=function(){throw s},n.push(e))}};e=Oe.shift();)o();Oe=n}function Fn(){var t;do for(Qt(
1);t=qt.shift();){var e=t.__H;if(t.__P&&e)try{e.__h.some(me),e.__h.some(ct),e.__h=[]}catch(n){e.__h=[],E.__e(n,t.__v)}}while(Oe.length)}E.__k=Qt,E.__r=function(t){
Bt&&Bt(t);var e=t.__c,n=e.__H;n&&(L==e?e.__h=[]:(n.__h.some(me),n.__h.some(ct)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),L=e,Yt=0},
E.diffed=function(t){Wt&&Wt(t);var e=t.__c;e&&e.__H&&(e.__H.__h.length&&Xt(qt.push(e)),e.__H.__.some(function(n){n.u&&(n.__H=n.u)})),L=null},E.__c=function(t,e){
e.some(function(n){try{n.__h.some(me),n.__h=n.__h.filter(function(o){return!o.__||ct(o)})}catch(o){n.__h=[function(){throw o}]}}),zt&&zt(t,e)},E.unmount=function(t){
Kt&&Kt(t);var e,n,o=t.__c;o&&o.__H&&(o.__H.__.some(function(s){try{if(s.__P&&s.__c){if(n===void 0){for(n=t.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}s.__P=n,
Xt(Oe.push(s))}else me(s)}catch(i){e=i}}),o.__H=void 0,e&&E.__e(e,o.__v))};var Vt=typeof requestAnimationFrame=="function";function Hn(t){var e=function(){clearTimeout(
n),Vt&&cancelAnimationFrame(o),setTimeout(t)},n=setTimeout(e,35),o=Vt&&requestAnimationFrame(e)}function Xt(t){t!=1&&Ht==E.requestAnimationFrame||((Ht=E.requestAnimationFrame)||
Hn)(Fn)}function me(t){var e=t.__c;typeof e=="function"&&(t.__c=void 0,e())}function ct(t){t.__c=t.__()}function lt(t,e){return!t||t.length!=e.length||e.some(function(n,o){
return!at(n,t[o])})}function en(t,e){return typeof e=="function"?e(t):e}var Bn=150,_e={t:null,view:"overview",object:"",tab:"history",namespace:"",search:""},ut=Ft(),v=()=>Jt(ut);function Wn(t){if(!t.failure)return _e;let e=t.findings[0],
n=t.objects[e?.object]?.key??"",o=matchMedia("(width < 900px)").matches;return{..._e,t:t.failure.t,...o?{view:"cause"}:{object:n,tab:e?.tab??_e.tab}}}function tn(t){
let e=new URLSearchParams(location.hash.slice(1));if(!e.size)return Wn(t);let n=Object.fromEntries(Object.entries(_e).map(([s,i])=>[s,e.get(s)??i])),o=parseFloat(
n.t);return{...n,t:Number.isFinite(o)?o:null}}function he(t){let e=Object.entries(t).filter(([n,o])=>n==="view"||o!==_e[n]);return`#${new URLSearchParams(e).toString().
replaceAll("%2F","/")}`}function nn(t){let[e,n]=C(()=>tn(t)),o=$(e),s=$();W(()=>{let c=()=>{clearTimeout(s.current),n(o.current=tn(t))};return addEventListener(
"popstate",c),()=>removeEventListener("popstate",c)},[t]);let i=Gt(c=>{let[a,l]=[o.current,{...o.current,...c}];n(o.current=l),clearTimeout(s.current),l.object!==
a.object||l.view!==a.view?(history.replaceState(null,"",he(a)),history.pushState(null,"",he(l))):s.current=setTimeout(()=>history.replaceState(null,"",he(l)),Bn)},
[]);return[e,i]}async function Ee(t,e){let n=atob(t),o=new Uint8Array(n.length);for(let i=0;i<n.length;i++)o[i]=n.charCodeAt(i);let s=new Blob([o]).stream().pipeThrough(new DecompressionStream(
"gzip"));return JSON.parse(await new Response(s).text(),e)}function on(t,e,n){return Number.isInteger(e)&&!Number.isSafeInteger(e)&&/^-?\d+$/.test(n?.source)?BigInt(
n.source):e}var Ae=class{about={};end=0;edition=0;objects=[];byKey=new Map;sorted=[];changes=[];events=[];logs=[];refusals=[];warnings=[];restarts=[];usage=[];waits=[];spans={
steps:[],faults:[],processes:[],gaps:[]};findings=[];failure=null;#e=[];#n=[];#t=[];#o=[];#s=0;add(e){for(let{key:n,kind:o,namespace:s,name:i,custom:c,routine:a,
system:l}of e.objects){let f=`${s} ${i}`.replace(/\d+/g,_=>_.padStart(8,"0")),d={id:this.objects.length,key:n,kind:o,namespace:s,name:i,custom:c,routine:a,system:l,
order:f,changes:[],events:[],logs:[]};this.objects.push(d),this.#o.push(void 0),this.byKey.set(d.key,d)}e.objects.length&&(this.sorted=this.objects.toSorted((n,o)=>n.
order<o.order?-1:1)),ge(this.#e,e.looks),ge(this.#n,e.texts),ge(this.#t,e.packs);for(let n of e.changes)this.#r(n);for(let n of["events","logs","refusals","warn\
ings","restarts"])for(let o of e[n])o.object=this.objects[o.object],o.object?.[n]?.push(o),this[n].push(o);ge(this.usage,e.usage),ge(this.waits,e.waits);for(let[
n,o]of Object.entries(e.spans))for(let s of o)this.spans[n][s.id]=s;this.about=e.about,this.end=e.end,this.findings=e.findings,this.failure=e.failure,this.edition++}#r([
e,n,o,s,i,c,a,l,f]){let p=this.objects[n],d=this.#n,_={t:e,object:p,op:o,revision:s,writer:d[i],user:d[c],summary:d[a],look:this.#e[l],lookBefore:p.changes.at(-1)?.
look,pack:f};p.changes.push(_),this.changes.push(_)}looksAt(e){let n=D(this.changes,e);for(;this.#s!==n;){let o=this.#s<n,s=this.changes[o?this.#s++:--this.#s];
this.#o[s.object.id]=o?s.look:s.lookBefore}return this.#o.slice()}async versions(e){let n=[];for(let o of new Set(e.changes.map(s=>s.pack))){typeof this.#t[o]==
"string"&&(this.#t[o]=Ee(this.#t[o],on));for(let s of(await this.#t[o])[e.id])n.push(s.reduce((i,[c,...a])=>ft(i,c,a),n.at(-1)??null))}return n}};function ft(t,[
e,...n],o){if(e===void 0)return o[0];if(Array.isArray(t))return t.with(e,ft(t[e],n,o));let s={...t,[e]:ft(t[e],n,o)};return!n.length&&!o.length&&delete s[e],s}function ge(t,e){
for(let n of e)t.push(n)}function D(t,e){let[n,o]=[0,t.length];for(;n<o;){let s=n+o>>1;t[s].t<=e?n=s+1:o=s}return n}function se(t,e){return t[D(t,e)-1]}function Y(t,e){
return t.t<=e&&(t.until===null||e<t.until)}function U(t,e=2){let n=Number(t.toFixed(e));if(n<60)return`${n.toFixed(e)} s`;let o=(n%60).toFixed(e).padStart(e?e+3:2,"0"),s=Math.floor(n/60);return s<60?`${s}\
:${o}`:`${Math.floor(s/60)}:${String(s%60).padStart(2,"0")}:${o}`}function sn(t){return t<1?`${Math.round(t*1e3)} ms`:U(t,1)}var zn=new Intl.NumberFormat("en"),
z=t=>zn.format(t);function q(t,e){return`${z(t)} ${e}${t===1?"":"s"}`}function rn(t){return t<2**30?`${Math.round(t/2**20)} MiB`:`${(t/2**30).toFixed(1)} GiB`}function K(t){
return[t.count,t.word].filter(Boolean).join(" ")}var Kn=Symbol.for("pv"),Vn=0;function r(t,e,n,o,s,i){e||(e={});var c,a,l=e;if("ref"in l&&typeof t!="function")for(a in l={},e)a=="ref"?c=e[a]:l[a]=e[a];var f={type:t,props:l,key:n,ref:c,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:Kn,__v:--Vn,__i:-1,__u:0};return(s||i)&&(f.__source=s,f.__self=i),S.vnode&&S.vnode(f),f}var Te="M8 2.25a5.75 5.75 0 1 0 0 11.5a5.75 5.75 0 1 0 0-11.5",Xn={ok:[`${Te}M5.5 8.2l1.8 1.8l3.2-3.8`],busy:[Te,"M8 4.5a3.5 3.5 0 0 1 0 7z"],bad:["","M8 1l7.6 \
13.5H.4zM7.2 5.6v4.6h1.6V5.6zM7.2 11.3v1.6h1.6v-1.6z"],idle:[`${Te}M5.5 8h5`],none:["","M8 6a2 2 0 1 0 0 4a2 2 0 1 0 0-4"],fault:["","M9.5 1L3 9h4l-1 6l7-8.5H8.\
7z"],restart:["M13 8a5 5 0 1 1-1.6-3.7M12 1.8v3h-3"],play:["","M4.5 2.5l9 5.5l-9 5.5z"],pause:["","M4 3h3v10H4zM9 3h3v10H9z"],previous:["M4 3.5v9","M12.5 3.5L6 \
8l6.5 4.5z"],next:["M12 3.5v9","M3.5 3.5L10 8l-6.5 4.5z"],plus:["M3.5 8h9M8 3.5v9"],minus:["M3.5 8h9"],fit:["M2 4v8M14 4v8M4.5 8h7M6.5 6l-2 2l2 2M9.5 6l2 2l-2 2"],
close:["M4 4l8 8M12 4l-8 8"],check:["M3 8.5l3.5 3.5L13 4.5"],link:["M6.5 9.5l3-3M7 4.5l1-1a3.1 3.1 0 0 1 4.5 4.5l-1 1M9 11.5l-1 1A3.1 3.1 0 0 1 3.5 8l1-1"],theme:[
Te,"M8 2.25a5.75 5.75 0 0 0 0 11.5z"],keyboard:["M1.5 4h13v8h-13zM5 9.7h6M4 6.7h1M7.5 6.7h1M11 6.7h1"],arrow:["M2.5 8h10M9.5 5l3 3l-3 3"]};function P({name:t,label:e}){
let[n,o]=Xn[t];return r("svg",{class:`icon ${t}`,viewBox:"0 0 16 16",role:e&&"img","aria-label":e,"aria-hidden":!e,children:[n&&r("path",{d:n}),o&&r("path",{d:o,
class:"filled"})]})}function A({icon:t,label:e,...n}){return r("button",{class:"icon-button","aria-label":e,title:e,...n,children:r(P,{name:t})})}var pt=5;function I({object:t,tab:e,isBare:n}){let{go:o,chosen:s}=v();return r("button",{class:"link","aria-current":t===s,title:t.key,onClick:()=>o({object:t.key,
...e&&{tab:e}}),children:[!n&&r("span",{class:"kind",children:[t.kind," "]}),t.name]})}function G({t,object:e}){let{go:n}=v();return r("button",{class:"link tim\
e",onClick:()=>n({t,...e&&{object:e.key}}),children:U(t)})}function V({look:t}){return K(t)?r("span",{class:`status ${t.tone}`,children:[r(P,{name:t.tone}),K(t)]}):
null}function Ne({object:t,prefix:e="",instead:n}){let{moment:o,go:s,chosen:i}=v(),c={...o.look(t)??{tone:"bad",word:"missing"},...n},a=[`${t.kind} ${t.name}`,K(
c),c.restarts&&q(c.restarts,"restart")].filter(Boolean).join(", "),f=t.name.startsWith(e)&&t.name.length>=e.length+pt?t.name.slice(e.length):t.name;return r("bu\
tton",{class:`chip ${c.tone}`,"aria-current":t===i,"aria-label":a,title:a,onClick:()=>s({object:t.key}),children:[r(P,{name:c.tone}),r("span",{class:"name",children:[
r("span",{class:"clip",children:f.slice(0,-pt)}),f.slice(-pt)]}),c.tone!=="ok"&&r("span",{class:"word",children:[" ",c.word," "]}),c.restarts>0&&r("span",{class:"\
word",children:[r(P,{name:"restart"})," ",c.restarts]})]})}function Le(t){let[e,n]=C(()=>matchMedia(t).matches);return T(()=>{let o=matchMedia(t);return o.onchange=()=>n(o.matches),()=>o.onchange=null},[t]),e}function Ie(){
let t=$(),[e,n]=C(0);return T(()=>{let o=()=>t.current&&n(t.current.clientWidth),s=new ResizeObserver(()=>requestAnimationFrame(o));return s.observe(t.current),
o(),()=>s.disconnect()},[]),[t,e]}function Re(t){let e=t?.closest(".scroll");if(!e)return;let n=t.offsetTop+t.offsetHeight;(t.offsetTop<e.scrollTop||n>e.scrollTop+
e.clientHeight)&&(e.scrollTop=n-e.clientHeight*.8)}var De=40;function ae({entries:t,name:e,empty:n,class:o,children:s}){let{t:i}=v(),c=D(t,i),[,a]=C(),l=$({from:0,to:0}).current;(c<=l.from||c>=l.to)&&Object.assign(
l,{from:c-De,to:c+De});let[f,p]=[Math.max(l.from,0),Math.min(l.to,t.length)],d=u=>a({...Object.assign(l,u)}),_=$();return T(()=>Re(_.current?.querySelector(".en\
try[aria-current=true]")),[t[c-1]?.t]),t.length?r("div",{ref:_,class:`scroll journal ${o}`,role:"group","aria-label":e,children:[f>0&&r("button",{class:"link mo\
re",onClick:()=>d({from:f-8*De}),children:[z(f)," earlier"]}),r("ol",{children:t.slice(f,p).map((u,m)=>r("li",{class:f+m<c?"entry":"entry later","aria-current":f+
m===c-1,children:[r(G,{t:u.t}),s(u,m?t[f+m-1]:void 0)]},f+m))}),p<t.length&&r("button",{class:"link more",onClick:()=>d({to:p+8*De}),children:[z(t.length-p)," l\
ater"]})]}):r("p",{class:"empty padded",children:n})}function Ue({text:t}){let e=t.split(`
`).filter(s=>s&&s!=="log:"),n=e.filter(s=>s.startsWith("| ")).map(s=>s.slice(2)),o=e.filter(s=>!s.startsWith("| "));return r(k,{children:[o.length>0&&r("p",{children:o.
join(`
`)}),n.length>0&&r("pre",{class:"evidence",children:n.join(`
`)})]})}var mt=["bad","busy"];function N({title:t,aside:e,children:n,class:o}){return r("section",{class:o,children:[r("div",{class:"heading",children:[r("h2",{children:t}),
e&&r("span",{children:e})]}),n]})}function R({items:t,limit:e,toneOf:n,children:o}){let[s,i]=C(e);return t.length<=s?t.map(o):r(k,{children:[(n?dt(t,n):t).slice(
0,s).map(o),r("button",{class:"link more",onClick:()=>i(s*4),children:[z(t.length-s)," more"]})]})}function dt(t,e){let n=[[],[],[]];for(let o of t)n.at(mt.indexOf(
e(o))).push(o);return n[0].concat(n[1],n[2])}function _t(){let{story:t}=v(),{failure:e,findings:n}=t,o=e&&n.length>0&&!n[0].leftover,s=o?n.slice(1):n;return r(k,{children:[r("div",{class:"scroll cause",tabIndex:0,
role:"group","aria-label":"Findings",children:[e&&r(N,{title:"Likely cause",children:o?r(an,{finding:n[0],isFirst:!0}):r("p",{class:"empty",children:"No likely \
cause was found. The Changes and Logs tabs show what led up to the failure."})}),e&&r(Yn,{failure:e}),s.length>0&&r(N,{title:e?"Other findings":"Findings",children:s.
map(i=>r(an,{finding:i}))}),r(qn,{})]}),t.spans.steps.length?r(Gn,{}):r(Jn,{})]})}function an({finding:t,isFirst:e}){let{story:n}=v(),o=n.objects[t.object];return r(
"article",{class:e?"finding first":"finding",children:[r("h3",{children:t.title}),o&&r(I,{object:o,tab:t.tab}),r(Ue,{text:t.text}),t.evidence.length>0&&r("ul",{
class:"evidence",children:t.evidence.slice(e?0:-1).map(s=>r("li",{children:[r(G,{t:s.t,object:n.objects[s.object]}),r("span",{children:s.text})]}))})]})}function Yn({
failure:t}){let[e,...n]=t.message.split(`

`),o=t.details||n.join(`

`);return r(N,{title:"The test failed",aside:r(G,{t:t.t}),children:r("div",{class:"failure",children:[r("pre",{tabIndex:0,children:e}),o?r("details",{children:[
r("summary",{children:t.place||"Details"}),r("pre",{tabIndex:0,children:o})]}):r("p",{class:"faint",children:t.place})]})})}function ht(){let{story:t,moment:e,t:n}=v(),
o=se(t.waits,n)??{t:0,items:[],more:0},s=({object:i,culprit:c})=>{let[a,l]=[i,c].map(f=>e.look(t.objects[f]));return!a||t.objects[c].kind==="Pod"&&(!l||l.tone===
"ok")};return{...o,items:o.items.filter(i=>!s(i))}}function gt({culprit:t,subject:e,cause:n},o){return t===o.id?n[0].toUpperCase()+n.slice(1):`${e}: ${n}`}function qn(){
let{story:t,passes:e}=v(),n=ht(),o=n.items.filter(s=>e(t.objects[s.object],s.cause));return r(N,{title:"Not ready",aside:o.length>0&&`as of ${U(n.t)}`,children:[
!o.length&&r("p",{class:"empty",children:"Everything is ready at this time."}),r(R,{items:o,limit:6,children:s=>r("article",{class:"finding",children:[r(I,{object:t.
objects[s.object]}),r("p",{class:"said",children:gt(s,t.objects[s.object])}),r("p",{class:"reason",children:s.evidence})]},s.object)}),n.more>0&&r("p",{class:"e\
mpty",children:["And ",n.more," more. The Objects tab lists them first."]})]})}function Gn(){let{story:t,t:e,go:n}=v(),o=t.spans.steps.filter(l=>l.depth>0),s=o.
length&&o.length===t.spans.steps.length-1?1:0,i=s?o:t.spans.steps,c=se(i,e),a=$();return T(()=>Re(a.current),[c]),r(N,{title:"Test steps",class:"steps",children:r(
"ol",{class:"scroll",children:i.map(l=>r("li",{class:l.t>e?"later":"",style:{"--depth":l.depth-s},children:r("button",{ref:l===c?a:null,"aria-current":l===c,title:l.
text,onClick:()=>n({t:l.until??l.t}),children:[r(P,{name:l.tone,label:{ok:"passed",bad:"failed",busy:"unfinished"}[l.tone]}),r("span",{class:"clip",children:l.text}),
r("span",{class:"faint",children:l.until!==null&&sn(l.until-l.t)})]})},l.id))})})}function Jn(){let{story:t}=v(),e=O(()=>{let n=new Set(t.spans.processes.map(a=>a.
name)),o=({user:a,writer:l,object:f})=>a&&!a.startsWith("system:")&&!n.has(l)&&!f.routine,s=t.changes.filter(o).map(a=>({...a,text:a.summary||a.op})),i=t.spans.
faults.map(a=>({...a,icon:"fault"})),c=t.restarts.map(a=>({...a,icon:"restart"}));return[...s,...i,...c].sort((a,l)=>a.t-l.t)},[t.edition]);return r(N,{title:"H\
ighlights",class:"steps highlights",children:r(ae,{entries:e,name:"Highlights",empty:"No user changes, faults or restarts so far.",class:"",children:({icon:n,object:o,
text:s})=>r("span",{class:"what",children:[n&&r(P,{name:n}),o&&r(I,{object:o})," ",r("span",{class:o&&"faint",children:s})]})})})}function je({title:t,onClose:e,children:n}){let o=$();return T(()=>o.current.showModal(),[]),r("dialog",{ref:o,"aria-label":t,onClose:e,children:[r("div",{class:"\
title",children:[r("h2",{children:t}),r(A,{icon:"close",label:"Close",onClick:()=>o.current.close()})]}),n]})}function Fe({about:t,object:e}){let{server:n}=v(),[o,s]=C(null),i=n.actions.filter(a=>a.about.includes(t)),c=[...new Set(i.map(a=>a.button))];return r(k,{children:[
c.map(a=>r("button",{class:"button",disabled:!!n.trouble,onClick:()=>s(a),children:[a,"\u2026"]})),o&&r(je,{title:e?`${o}: ${e.kind} ${e.name}`:o,onClose:()=>s(
null),children:r(Zn,{actions:i.filter(a=>a.button===o),object:e})})]})}function Zn({actions:t,object:e}){let[n,o]=C(0);return r(k,{children:[t.length>1&&r("labe\
l",{class:"field",children:["Action",r("select",{value:n,onChange:s=>o(Number(s.target.value)),children:t.map((s,i)=>r("option",{value:i,children:s.title}))})]}),
r(Qn,{action:t[n],object:e},n)]})}function Qn({action:t,object:e}){let{story:n,server:o,moment:s,go:i}=v(),c=n.spans.processes.filter(h=>Y(h,n.end)).map(h=>h.name),
a=[...new Set(c)].sort(),l=e?{kind:e.kind.toLowerCase(),namespace:e.namespace,name:e.name,component:e.name}:{component:a[0]??""},[f,p]=C({...Object.fromEntries(
t.fields.map(h=>[h.name,h.preset])),...l,replicas:String((e&&s.look(e)?.replicas)??1)}),[d,_]=C({});W(()=>{let h=!0,g=w=>h&&_({...w,values:f});return o.act(t.name,
f,!1).then(g,w=>g({output:w.message,failed:!0})),()=>h=!1},[f]);let u=d.command&&d.values===f&&!d.isRunning;return r("form",{onSubmit:async h=>{if(h.preventDefault(),
!u)return;_({command:d.command,isRunning:!0}),i({t:null});let g=await o.act(t.name,f,!0).catch(w=>({output:w.message,failed:!0}));_({command:d.command,...g,values:f})},
children:[t.fields.map(({name:h,label:g})=>{let w=b=>p({...f,[h]:b.target.value});return h==="component"&&e?null:r("label",{class:"field",children:[g,h==="compo\
nent"?r("select",{value:f[h],onChange:w,children:a.map(b=>r("option",{children:b},b))}):r("input",{value:f[h],onInput:w,autofocus:!0})]})}),d.command&&r("pre",{
class:"command",children:d.command}),r("pre",{role:"status",class:d.failed?"output bad":"output",children:d.isRunning?"Running\u2026":d.output}),r("button",{class:"\
button primary","aria-disabled":!u,children:"Run"})]})}function ce(t){let e=$();e.current=t,T(()=>{let n=o=>{let s=e.current[o.key];!s||o.defaultPrevented||o.ctrlKey||o.metaKey||o.altKey||o.target.closest(o.key===" "?
"input, select, dialog, button, summary":"input, select, dialog")||(o.preventDefault(),s(o))};return addEventListener("keydown",n),()=>removeEventListener("keyd\
own",n)},[])}var eo=[["Space","Play or pause"],["\u2190 \u2192","Move back or forward in time"],[", .","Previous or next change (of the selected object, if any)"],["Home End",
"Go to the start or end (when the timeline has focus)"],["F","Go to the failure"],["+ \u2212 0","Zoom in, zoom out, or show the whole run"],["/","Search"],["Esc",
"Close the object details"]];function cn(){let{story:t,server:e,place:n,go:o}=v(),[s,i]=C(!1),c=$();ce({"/":()=>c.current.select(),"?":()=>i(!0)});let a=O(()=>[
...new Set(t.sorted.map(l=>l.namespace))].filter(Boolean),[t.sorted]);return r("header",{children:[r("span",{class:"brand",children:"Argosy"}),r("h1",{title:t.about.
title,children:t.about.title.replace(/^\S+?\.py::/,"")}),r(to,{}),r("div",{class:"tools",children:[t.about.live&&r(Fe,{about:"cluster"}),r("select",{"aria-label":"\
Namespace",value:n.namespace,onChange:l=>o({namespace:l.target.value}),children:[r("option",{value:"",children:"All namespaces"}),a.map(l=>r("option",{children:l},
l))]}),r("input",{ref:c,type:"search","aria-label":"Search",placeholder:"Search",value:n.search,onInput:l=>o({search:l.target.value})}),r(no,{}),r(A,{icon:"them\
e",label:"Switch between light and dark",onClick:oo}),r(A,{icon:"keyboard",label:"Keyboard shortcuts",onClick:()=>i(!0)})]}),e?.trouble&&r("p",{class:"trouble",
role:"alert",children:e.trouble}),s&&r(je,{title:"Keyboard shortcuts",onClose:()=>i(!1),children:r("dl",{class:"keys",children:eo.map(([l,f])=>r(k,{children:[r(
"dt",{children:l.split(" ").map(p=>r("kbd",{children:p}))}),r("dd",{children:f})]}))})})]})}function to(){let{story:t,server:e}=v(),n=t.spans.steps.filter(i=>i.
depth===0),[o,s]=["none","Recording"];return t.about.live?[o,s]=e.trouble?["bad","Disconnected"]:["ok","Live"]:t.failure?[o,s]=["bad","Failed"]:n.length&&n.every(
i=>i.tone==="ok")&&([o,s]=["ok","Passed"]),r("span",{class:`badge ${o}`,children:[o!=="none"&&r(P,{name:o}),s]})}function no(){let{place:t,t:e}=v(),[n,o]=C(""),
s=he({...t,t:e}),i=async()=>{history.replaceState(null,"",s),await navigator.clipboard?.writeText(location.href).then(()=>o(s),()=>{})},c=n===s;return r(A,{icon:c?
"check":"link",label:c?"Copied":"Copy a link to this moment",onClick:i})}function oo(){let{dataset:t}=document.documentElement,e=t.theme?t.theme==="dark":matchMedia(
"(prefers-color-scheme: dark)").matches;t.theme=e?"light":"dark",dispatchEvent(new Event("themechange"))}function vt(t,e,n){let{story:o,passes:s}=v();return O(()=>e().filter(i=>t?i.object===t:s(i.object,n(i))),[t,s,o.edition])}function He({object:t}){let{story:e}=v(),
o=vt(t,()=>[...t?.changes??e.changes.filter(i=>i.op!=="found"&&!i.object.routine),...e.refusals,...e.warnings].sort((i,c)=>i.t-c.t),s=>`${s.writer} ${s.summary??
s.message}`);return r(ae,{entries:o,name:"Changes",empty:"No changes.",class:"changes",children:s=>r(k,{children:[r("span",{class:"who clip",title:s.user,children:s.
writer||(s.op==="found"?"before the recording":"unknown writer")}),!t&&r("span",{class:"about clip",children:s.object&&r(I,{object:s.object})}),s.op?r("span",{class:"\
what",children:[s.op!=="changed"&&r("b",{children:[s.op==="found"?"already existed":s.op," "]}),s.summary]}):r("span",{class:"what",children:[r("b",{class:s.usual?
"faint":"bad",children:[!s.usual&&r(P,{name:"bad"}),s.code?`rejected with ${s.code}`:"warning",": ",s.what]}),r("span",{class:"faint reason",title:s.message,children:s.
message})]})]})})}function Be({object:t}){let{story:e}=v(),n=vt(t,()=>(t??e).events,o=>`${o.reason} ${o.text}`);return r(ae,{entries:n,name:"Events",empty:"No e\
vents.",class:"events",children:o=>r(k,{children:[r("span",{class:o.warning?"who clip bad":"who clip",title:`${o.reason}, from ${o.source}`,children:[o.warning&&
r(P,{name:"bad",label:"Warning"}),o.reason]}),!t&&r("span",{class:"about clip",children:o.object&&r(I,{object:o.object,tab:"events"})}),r("span",{class:"what",children:[
o.text,o.count>1&&r("span",{class:"faint",children:[" \xD7",o.count]})]})]})})}function We({object:t}){let{story:e}=v(),n=vt(t,()=>(t??e).logs,o=>`${o.source} ${o.
text}`);return r(ae,{entries:n,name:"Logs",empty:"No log lines were recorded.",class:"logs",children:(o,s)=>r(k,{children:[s?.source===o.source&&s.object===o.object?
r("span",{class:"who same"}):r("span",{class:"who clip",title:o.source,children:!t&&o.object?r(I,{object:o.object,tab:"logs",isBare:!0}):o.source}),r("span",{class:"\
what",children:o.text})]})})}var so=["custom","Deployment","StatefulSet","DaemonSet","CronJob","Job","ReplicaSet","ReplicationController"],ro=["EndpointSlice","Endpoints","ControllerRevisio\
n"],ln=6;function un(){let{moment:t,passes:e,place:n}=v(),o=l=>!l.system||n.namespace||n.search||mt.includes(t.look(l).tone),s=l=>!t.owner(l)&&o(l),i=(l,f=0)=>e(
l)||f<ln&&t.owned(l).some(p=>i(p,f+1)),c=so.flatMap(l=>t.all(l)).filter(l=>s(l)&&i(l)),a=t.all("Pod").filter(l=>s(l)&&e(l));return r(N,{title:"Workloads",children:[
!c.length&&!a.length&&r("p",{class:"empty",children:"No workloads at this time."}),r(R,{items:c,limit:8,toneOf:l=>t.look(l).tone,children:l=>r("div",{class:"car\
d",children:r(fn,{object:l,depth:0})},l.id)}),a.length>0&&r("div",{class:"card",children:[r("div",{class:"row kind",children:"Pods without an owner"}),r(re,{pods:a})]})]})}
function fn({object:t,depth:e}){let{moment:n}=v(),o=e<ln?n.owned(t):[],s=o.filter(c=>c.kind==="Pod"),i=o.filter(c=>c.kind!=="Pod"&&!ro.includes(c.kind));return r(
k,{children:[r(ve,{object:t,showsNamespace:e===0}),o.length>0&&r("div",{class:"owned",children:[r(R,{items:i,limit:8,toneOf:c=>n.look(c).tone,children:c=>r(fn,{
object:c,depth:e+1},c.id)}),r(re,{pods:s,prefix:`${t.name}-`})]})]})}function ve({object:t,showsNamespace:e,isBare:n}){let o=v().moment.look(t);return r("div",{
class:"row",children:[r(I,{object:t,isBare:n}),r("span",{class:"faint clip note",title:o.note,children:[e&&t.namespace,o.note].filter(Boolean).join(" \xB7 ")}),
r(V,{look:o})]})}function re({pods:t,prefix:e,limit:n=8}){let{moment:o}=v();if(!t.length)return null;let s=(i,c)=>t.length>n?c:i.id;return r("div",{class:"chips",
children:r(R,{items:t,limit:n,toneOf:i=>o.look(i).tone,children:(i,c)=>r(Ne,{object:i,prefix:e},s(i,c))})})}var pn={tone:"busy",word:"not ready"};function mn(){let{moment:t,passes:e,place:n}=v(),o=i=>!i.system||n.namespace||n.search,s=[...t.all("Ingress"),...t.all("Se\
rvice")].filter(i=>e(i)&&o(i));return s.length?r(N,{title:"Services",children:r(R,{items:s,limit:6,children:i=>r("div",{class:"card",children:[r(ve,{object:i,showsNamespace:!0}),
r(bt,{object:i})]},i.id)})}):null}function bt({object:t}){let{moment:e}=v(),n=e.targets(t),{selector:o,external:s}=e.look(t);if(s)return null;let i=o?`No endpoi\
nts for ${o}`:"No endpoints";return r("div",{class:"chips targets",children:[r(P,{name:"arrow",label:"routes to"}),!n.length&&r(V,{look:{tone:"busy",word:i}}),r(
R,{items:n,limit:8,toneOf:({ready:c})=>c?"ok":"busy",children:({object:c,address:a,ready:l})=>c?r(Ne,{object:c,instead:l?null:pn},c.id):r("span",{class:l?"chip":
"chip busy",children:[a," ",!l&&r("span",{class:"word",children:t.kind==="Ingress"?"missing":pn.word})]},a)})]})}function ze({name:t,tabs:e,chosen:n,onChoose:o}){let s=Zt(),i=e.find(a=>a.id===n)??e.find(a=>a.id!=="cause");return r(k,{children:[r("div",{role:"tablist","aria\
-label":t,onKeyDown:a=>{let l={ArrowLeft:-1,ArrowRight:1}[a.key];if(!l)return;a.preventDefault();let f=(e.indexOf(i)+l+e.length)%e.length;o(e[f].id),a.currentTarget.
children[f].focus()},children:e.map(a=>r("button",{id:`${s}-${a.id}`,role:"tab","aria-selected":a===i,"aria-controls":s,tabIndex:a===i?0:-1,onClick:()=>o(a.id),
children:[a.name,a.count>0&&r("span",{class:"faint",children:[" ",a.count]})]},a.id))}),r("div",{id:s,role:"tabpanel","aria-labelledby":`${s}-${i.id}`,children:i.
body},i.id)]})}var io=/^[A-Za-z_/][\w./@-]*(?:[ :=][\w./@=-]+)*$/,ao=/^(?:true|false|null|yes|no|on|off|y|n)$/i,co=/^\S.*\n(?:.*\n)*.+\n?$/,lo=["name","type"],uo=["apiVersion",
"kind","metadata"],yt=t=>typeof t=="object"&&t!==null&&!Array.isArray(t),be=t=>typeof t=="object"&&t!==null&&Object.keys(t).length>0,dn=(t,e)=>t&&Object.hasOwn(
t,e)?t[e]:void 0;function wt(t,e,n){return _n(t,e,"",n).map(s=>({key:"",value:"",...s}))}function Ke(t){return typeof t=="string"?io.test(t)&&!ao.test(t)?t:JSON.
stringify(t):t===null||typeof t!="object"?String(t):Array.isArray(t)?"[]":"{}"}function fo(t,e){return t===void 0?"+":e===void 0?"-":" "}function _n(t,e,n,o,s){
let i=new Set([...Object.keys(e??{}),...Object.keys(t??{})]),c=(n?[s]:uo).filter(a=>i.has(a));return[...new Set([...c,...i])].flatMap(a=>{let l=Ve(`${Ke(a)}:`,dn(
t,a),dn(e,a),n,o);return o&&a!==s&&l.every(f=>f.mark===" ")?[]:l})}function po(t=[],e=[],n,o){let s=l=>f=>new Set(f.map(p=>p?.[l]).filter(Boolean)).size===f.length,
i=lo.find(l=>[t,e].every(s(l))),[c,a]=[t,e].map(l=>new Map(l.map((f,p)=>[i?f[i]:p,f])));return[...new Set([...a.keys(),...c.keys()])].flatMap(l=>{let f=Ve("-",c.
get(l),a.get(l),n,o,i);return o&&f.every(p=>p.mark===" ")?[]:f})}function Ve(t,e,n,o,s,i){let c=fo(e,n),a=n===void 0?e:n,l=be(e)?be(n)&&yt(e)===yt(n):!be(n);if(c===
" "&&(!l||!be(a)&&Ke(e)!==Ke(n)))return[...Ve(t,e,void 0,o),...Ve(t,void 0,n,o)];if(typeof a=="string"&&co.test(a)){let p=a.replace(/\n$/,"").split(`
`);return[{mark:c,indent:o,key:t,value:a.endsWith(`
`)?"|":"|-"},...p.map(_=>({mark:c,indent:`${o}  `,value:_}))]}if(!be(a))return[{mark:c,indent:o,key:t,value:Ke(a)}];if(!yt(a))return[{mark:c,indent:o,key:t},...po(
e,n,t==="-"?`${o}  `:o,s)];let f=_n(e,n,`${o}  `,s,i);return t!=="-"||!f.length?[{mark:c,indent:o,key:t},...f]:f.with(0,{...f[0],indent:`${o}- `})}var mo={found:"Already existed",created:"Created",changed:"Changed",deleted:"Deleted"},_o={"+":"ins","-":"del"," ":"span"};function kt({object:t,isBrief:e}){let{
story:n,t:o,go:s}=v(),[i,c]=C({});W(()=>{let _=!0;return n.versions(t).then(u=>_&&c({object:t,versions:u})),()=>_=!1},[t,t.changes.length]);let a=D(t.changes,o)-
1,[l,f,p]=[-1,0,1].map(_=>t.changes[a+_]),d=O(()=>{if(i.object!==t||!f)return[];let _=Math.min(a,i.versions.length-1),[u,m]=[_-1,_].map(h=>ho(i.versions[h],e));
return u?wt(u,m,e):wt(m,m,!1)},[i,t,a,e]);return f?r("div",{class:e?"version brief":"version",children:[r("div",{class:"byline",children:[r("p",{children:[mo[f.
op]," at ",r(G,{t:f.t}),f.writer&&r(k,{children:[" by ",r("b",{children:f.writer})]}),r("span",{class:"faint",children:[f.user&&!f.user.endsWith(f.writer)&&` as\
 ${f.user}`," \xB7 revision ",f.revision]})]}),r(A,{icon:"previous",label:"Previous version",disabled:!l,onClick:()=>s({t:l.t})}),r(A,{icon:"next",label:"Next v\
ersion",disabled:!p,onClick:()=>s({t:p.t})})]}),r("div",{class:"scroll yaml",tabIndex:0,role:"group","aria-label":e?"Diff":"YAML",children:r(R,{items:d,limit:500,
children:({mark:_,indent:u,key:m,value:h})=>{let g=_o[_];return r(g,{class:"code",style:{"--indent":u.length},children:[u,r("span",{class:"key",children:m}),m&&
h?` ${h}`:h]})}})})]}):null}function ho(t,e){if(!t||!e)return t??void 0;let{resourceVersion:n,generation:o,annotations:s,...i}=t.metadata,{"kubectl.kubernetes.i\
o/last-applied-configuration":c,...a}=s??{};return{...t,metadata:Object.keys(a).length?{...i,annotations:a}:i}}function hn({object:t}){let{story:e,moment:n,place:o,go:s}=v(),i=n.look(t),c=go(t),a=()=>s({object:""});ce({Escape:a});let l=r(k,{children:[r(kt,{object:t,isBrief:!0}),
r("h3",{class:"divider",children:"All changes"}),r(He,{object:t},t.id)]}),f=[{id:"history",name:"History",count:t.changes.length,body:l},{id:"yaml",name:"YAML",
body:r(kt,{object:t})},{id:"events",name:"Events",count:t.events.length,body:r(Be,{object:t},t.id)}];return t.kind==="Pod"&&f.push({id:"logs",name:"Logs",count:t.
logs.length,body:r(We,{object:t},t.id)}),r("aside",{ref:c,class:"inspector","aria-label":"Object",tabIndex:-1,children:[r("div",{class:"title",children:[r("h2",
{"aria-live":"polite",children:[r("span",{class:"kind",children:t.kind})," ",t.name]}),r(A,{icon:"close",label:"Close the object details",onClick:a})]}),r("div",
{class:"facts",children:[i?r(vo,{object:t,look:i}):r(bo,{object:t}),i&&e.about.live&&r("div",{class:"chips",children:r(Fe,{about:t.kind,object:t},t.id)})]}),r(ze,
{name:"Object details",tabs:f,chosen:o.tab,onChoose:p=>s({tab:p})})]})}function go(t){let e=$(),n=$();return T(()=>{let o=document.activeElement;o.tagName==="BU\
TTON"&&(e.current.contains(o)||(n.current=o),e.current.focus())},[t]),T(()=>()=>queueMicrotask(()=>n.current?.focus()),[]),e}function vo({object:t,look:e}){let{
story:n,moment:o}=v(),[s,i]=[n.objects[e.owner],n.objects[e.node]],c=n.failure&&n.findings[0]?.object===t.id,a=ht().items.find(l=>[l.object,l.culprit].includes(
t.id));return r(k,{children:[r("p",{class:"line",children:[r(V,{look:e}),t.namespace&&r("span",{class:"faint",children:["in ",t.namespace]}),i&&r("span",{children:[
r("span",{class:"faint",children:"on"})," ",r(I,{object:i,isBare:!0})]}),s&&r("span",{children:[r("span",{class:"faint",children:"owned by"})," ",r(I,{object:s})]})]}),
a&&r("div",{class:"why",children:[r("b",{children:gt(a,t)}),!c&&r(Ue,{text:a.evidence})]}),["Service","Ingress"].includes(t.kind)&&r(bt,{object:t}),t.kind==="No\
de"&&r(re,{pods:o.podsOn(t)})]})}function bo({object:t}){let{t:e}=v(),n=se(t.changes,e),o=t.changes.find(s=>s.t>e);return r("p",{class:"line",children:[r(V,{look:{
tone:"idle",word:n?"Deleted":"Does not exist"}}),o&&r("span",{children:[r("span",{class:"faint",children:"created at"})," ",r(G,{t:o.t})]})]})}function gn(){let{story:t,moment:e,passes:n}=v(),o=O(()=>{let i=t.changes.filter(c=>c.op!=="found"&&!c.object.routine);return new Set(i.map(c=>c.object.kind))},
[t.edition]),s=O(()=>{let i=e.objects.filter(l=>n(l,K(e.look(l)))),c=[...Map.groupBy(i,l=>l.kind)],a=([l,f])=>2*o.has(l)+f.some(p=>p.custom||p.namespace);return c.
sort((l,f)=>a(f)-a(l)||l[0].localeCompare(f[0]))},[e,n]);return r("div",{class:"scroll objects",children:[!s.length&&r("p",{class:"empty padded",children:"No ma\
tching objects at this time."}),s.map(([i,c])=>r(N,{title:i,aside:z(c.length),children:r(R,{items:c,limit:o.has(i)?12:3,toneOf:a=>e.look(a).tone,children:a=>r(ve,
{object:a,showsNamespace:!0,isBare:!0},a.id)})},i))]})}var Xe=[],Ye=class{#e;#n=new Map;#t=new Map;#o=new Map;constructor(e,n){this.story=e,this.#e=e.looksAt(n),this.objects=e.sorted.filter(o=>this.#e[o.id]);for(let o of this.
objects){let s=this.#e[o.id];xt(this.#o,o.custom?"custom":o.kind,o),s.owner!==void 0&&xt(this.#n,s.owner,o),s.node!==void 0&&xt(this.#t,s.node,o)}}look(e){return this.#e[e.
id]}all(e){return this.#o.get(e)??Xe}owner(e){let n=this.story.objects[this.look(e)?.owner];return n&&this.look(n)?n:void 0}owned(e){return this.#n.get(e.id)??Xe}podsOn(e){
return this.#t.get(e.id)??Xe}targets(e){let n=new Map;for(let o of[e,...this.owned(e)])for(let[s,i]of this.look(o)?.targets??Xe){let c=typeof s=="number";n.set(
s,c?{object:this.story.objects[s],ready:i}:{address:s,ready:i})}return[...n.values()]}};function xt(t,e,n){let o=t.get(e);o?o.push(n):t.set(e,[n])}function vn({
namespace:t,search:e}){let n=e.toLowerCase().split(/\s+/).filter(Boolean);return(o,s="")=>{if(t&&o?.namespace&&o.namespace!==t)return!1;if(!n.length)return!0;let i=`${o?
`${o.kind}/${o.name} ${o.namespace}`:""} ${s}`.toLowerCase();return n.every(c=>i.includes(c))}}var qe=class{constructor(e,n){this.image=new ImageData(e,n),this.width=e,this.data=new Uint32Array(this.image.data.buffer)}fill(e,n,o,s,i){for(let c=o;c<o+i;c++){
let a=c*this.width+n;for(let l=a;l<a+s;l++)this.data[l]=e}}outline(e,n,o,s,i){this.fill(e,n,o,s,1),this.fill(e,n,o+i-1,s,1),this.fill(e,n,o,1,i),this.fill(e,n+s-
1,o,1,i)}cross(e,n,o,s,i){for(let c=0;c<s-1;c++){let a=Math.round(c*(i-2)/(s-2));this.fill(e,n+c,o+a,2,2),this.fill(e,n+s-2-c,o+a,2,2)}}};function bn(t){let e=[
1,3,5].map(n=>parseInt(t.slice(n,n+2),16));return new Uint32Array(Uint8Array.of(...e,255).buffer)[0]}var yo=["sunken","mark","busy","bad","faint","accent"],Ge=2,J=2,yn=11;function wn({tiles:t}){let{moment:e,go:n,chosen:o,passes:s}=v(),[i,c]=Ie(),[a,l]=C(null),f=xo(),
p=wo(t,c,e.story);T(()=>ko(i.current,p,t,e,o,f),[e,s,c,p.height,o,f]);let d=m=>{let[h,g]=[m.offsetX-J,m.offsetY-J],w=Math.floor(h/p.stepX),b=w<p.columns&&t[Math.
floor(g/p.stepY)*p.columns+w];if(!b)return null;let[M,x]=[h%p.stepX,g%p.stepY].map(ee=>Math.floor((ee-Ge)/p.cell));return M>=0&&M<p.side&&x>=0&&kn(b,p,e)[x*p.side+
M]||b.node},_=m=>{let h={ArrowLeft:-1,ArrowRight:1,ArrowUp:-p.columns,ArrowDown:p.columns}[m.key];if(!h)return;m.preventDefault();let g=t.findIndex(b=>b.node===
o),w=t[g<0?0:g+h];w&&n({object:w.node.key})},u=a&&e.look(a);return r("canvas",{ref:i,class:"map",width:p.width,height:p.height,style:{height:`${p.height}px`},tabIndex:0,
role:"application","aria-label":`Map of ${q(t.length,"node")}. Use the arrow keys to select a node.`,title:u?`${a.kind} ${a.name}, ${K(u)}`:"",onPointerMove:m=>l(
d(m)),onClick:m=>d(m)&&n({object:d(m).key}),onKeyDown:_})}function wo(t,e,n){let o=Math.max(4,n.about.most_pods),s=Math.min(Math.ceil(Math.sqrt(o)),yn),i=Math.min(
Math.ceil(o/s),yn),c=t.length*o>3e3?5:10,[a,l]=[s,i].map(p=>p*c-1+2*Ge+J),f=Math.max(1,Math.floor((e-J)/a));return{side:s,rows:i,cell:c,stepX:a,stepY:l,columns:f,
width:e,height:Math.ceil(t.length/f)*l+J}}function kn({pods:t},{side:e,rows:n},o){return t.length<=e*n?t:dt(t,s=>o.look(s).tone).slice(0,e*n)}function ko(t,e,n,o,s,i){
if(!e.width)return;let c=new qe(e.width,e.height),[a,l,f]=[e.stepX-J,e.stepY-J,e.cell-1],p=[];n.forEach((d,_)=>{let u=J+_%e.columns*e.stepX,m=J+Math.floor(_/e.columns)*
e.stepY;c.fill(i.sunken,u,m,a,l),kn(d,e,o).forEach((g,w)=>{let b=u+Ge+w%e.side*e.cell,M=m+Ge+Math.floor(w/e.side)*e.cell,{tone:x}=o.look(g);x==="ok"?c.fill(i.mark,
b,M,f,f):x==="busy"?c.outline(i.busy,b,M,f,f):x==="idle"?c.fill(i.faint,b,M+(f>>1),f,1):p.push(()=>c.cross(i.bad,b-2,M-2,f+4,f+4)),g===s&&p.push(()=>c.outline(i.
accent,b-2,M-2,f+4,f+4))});let{tone:h}=o.look(d.node);if(h!=="ok"&&c.outline(i[h],u,m,a,l),h==="bad"&&c.cross(i.bad,u,m,a,l),d.node===s)for(let g of[1,2])c.outline(
i.accent,u-g,m-g,a+2*g,l+2*g)});for(let d of p)d();t.getContext("2d").putImageData(c.image,0,0)}function xo(){let[t,e]=C();T(()=>(addEventListener("themechange",
e),()=>removeEventListener("themechange",e)),[]);let n=Le("(prefers-color-scheme: dark)");return O(()=>{let o=getComputedStyle(document.documentElement);return Object.
fromEntries(yo.map(s=>[s,bn(o.getPropertyValue(`--${s}`))]))},[t,n])}var So=12,Mo={tone:"bad",word:"Powered off"};function Sn(){let{moment:t,passes:e,place:n}=v(),o=n.search||n.namespace,s=f=>o?f.filter(p=>e(p)):f,i=t.all("Node").
map(f=>({node:f,pods:n.search&&e(f)?t.podsOn(f):s(t.podsOn(f))})).filter(({node:f,pods:p})=>p.length||e(f)),c=f=>f.node===void 0&&!f.process,a=s(t.all("Pod").filter(
f=>c(t.look(f)))),l=i.reduce((f,p)=>f+p.pods.length,0);return r(N,{title:"Nodes",aside:`${q(l,"pod")} on ${q(i.length,"node")}`,children:[i.length>So?r(k,{children:[
r(Po,{tiles:i}),r(wn,{tiles:i})]}):r("div",{class:"nodes",children:i.map(f=>r(Co,{...f},f.node.id))}),a.length>0&&r("div",{class:"card unplaced",children:[r("di\
v",{class:"row kind",children:"Unscheduled pods"}),r(re,{pods:a})]})]})}function Co({node:t,pods:e}){let{story:n,moment:o,t:s}=v(),i=o.look(t),c=n.spans.processes.
findLast(f=>f.name===t.name&&f.t<=s),a=c&&!Y(c,s),l=!a&&se(n.usage,s)?.nodes[t.name];return r("div",{class:`card node ${a?"bad":i.tone}`,role:"group","aria-labe\
l":`Node ${t.name}`,children:[r("div",{class:"row",children:[r(I,{object:t,isBare:!0}),r("span",{class:"note"}),r(V,{look:i})]}),a&&r(V,{look:Mo}),l&&r("div",{class:"\
usage",children:[r(xn,{name:"CPU",text:l.cpu.toFixed(2),share:l.cpu/i.cpu}),r(xn,{name:"Memory",text:rn(l.memory),share:l.memory/i.memory})]}),r(re,{pods:e}),!e.
length&&r("p",{class:"empty",children:"No pods"})]})}function xn({name:t,text:e,share:n}){return r("span",{class:"meter",style:{"--share":Math.min(n||0,1)},children:[
t," ",e]})}function Po({tiles:t}){let{moment:e}=v(),[n,o]=[new Map,new Map],s=(c,a)=>{c.has(a.word)?c.get(a.word).total++:c.set(a.word,{tone:a.tone,total:1})};for(let c of t){
s(n,e.look(c.node));for(let a of c.pods)s(o,e.look(a))}let i=(c,a)=>[...c].sort().map(([l,{tone:f,total:p}])=>r("span",{class:`swatch ${a} ${f}`,children:[z(p),
" ",a,p===1?"":"s"," ",l]}));return r("p",{class:"tally",children:[i(n,"node"),i(o,"pod")]})}function Mn(){let{story:t,t:e}=v(),n=[...t.spans.faults,...t.spans.gaps].filter(o=>Y(o,e));return r("div",{class:"scroll overview",children:[n.map(o=>r("p",{class:"\
notice",children:[r(P,{name:"fault"}),o.text," ",r("span",{class:"faint",children:["since ",U(o.t)]})]})),r("div",{class:"columns",children:[r("div",{children:[
r(un,{}),r(mn,{})]}),r("div",{children:[r(Sn,{}),r($o,{})]})]})]})}function $o(){let{story:t,t:e}=v(),n=t.spans.processes.filter(i=>i.t<=e&&!i.node&&!i.name.includes(
"/")),o=[...new Map(n.map(i=>[i.name,i])).values()];if(!o.length)return null;let s=i=>Y(i,e)?"ok":"bad";return r(N,{title:"Processes",children:r("div",{class:"c\
hips",children:r(R,{items:o,limit:24,toneOf:s,children:i=>r("span",{class:`chip ${s(i)}`,children:[r(P,{name:s(i),label:Y(i,e)?"running":void 0}),i.name,!Y(i,e)&&
r("span",{class:"word",children:i.text})]},i.name)})})})}var Oo=[.01,.02,.05,.1,.2,.5,1,2,5,10,15,30,60,120,300,600,1800,3600,21600,86400],Cn=70,Ze=14,St=4,Eo=4;function Pn(t,e,n){let{steps:o,faults:s,gaps:i}=t.spans,
c=new Set(o.map(u=>u.parent)),a=o.filter(u=>!c.has(u.id)),l=t.events.filter(u=>u.warning),f=t.refusals.filter(u=>!u.usual),p=t.changes.filter(u=>u.op!=="found"&&
!u.object.routine),d=u=>[u.object?.name,u.text??u.message].filter(Boolean).join(": ");return[["axis","",!0,()=>To(n)],["steps","Test",o.length,()=>Je(a,n,t.end)],
...Ao(s).map((u,m)=>[m?`faults-${m}`:"faults",m?"":"Faults",!0,()=>Je(u,n,t.end,"fault")]),["gaps","Not recorded",i.length,()=>Je(i,n,t.end)],["restarts","Resta\
rts",t.restarts.length,()=>ye(t.restarts,n,"restart",d)],["refusals","Rejected",f.length,()=>ye(f,n,"bad",d)],["warnings","Warnings",t.warnings.length,()=>ye(t.
warnings,n,"bad",d)],["events","Events",!0,()=>[ye(t.events,n,"none",d),ye(l,n,"bad",d)]],["changes","Changes",!0,()=>No(p,n)],["chosen",e?.kind,!0,()=>e&&[Je(Io(
e),n,t.end),Lo(e,n)]]].filter(([,,u])=>u).map(([u,m,,h])=>({id:u,name:m,body:r("div",{class:`lane ${u}-lane`,children:n.width>0&&h()},u)}))}function Ao(t){let e=[];
for(let n of t){let o=e.find(s=>(s.at(-1).until??1/0)<n.t);o||e.length===Eo?(o??e.at(-1)).push(n):e.push([n])}return e}var le=(t,{from:e,span:n,width:o})=>(t-e)/
n*o;function To(t){let{from:e,span:n,width:o}=t,s=Oo.find(a=>a/n*o>=Cn)??n,i=Math.max(0,-Math.floor(Math.log10(s))),c=[];for(let a=Math.ceil(e/s);le(a*s,t)<o-Cn/
2;a++)c.push(r("span",{class:"tick",style:{left:`${le(a*s,t)}px`},children:U(a*s,i)}));return c}function Je(t,e,n,o){let s=-1/0;return t.map(i=>{let c=Math.max(
le(i.t,e),0),a=Math.min(le(i.until??n,e),e.width);if(a<0||c>e.width||a<s+1&&i.tone!=="bad"&&!o)return null;s=a;let l=Math.max(a-c-1,o?Ze+4:2);return r("span",{class:`\
bar ${i.tone}`,title:i.text,style:{left:`${c}px`,width:`${l}px`},children:[l>Ze&&r(P,{name:o??i.tone}),l>3*Ze&&r("span",{class:"clip",children:i.text})]})})}function Mt(t,{
from:e,span:n,width:o},s){let i=[],c=D(t,e-1e-9);for(let a=0;a<o;a+=s){let l=D(t,e+(a+s)/o*n);l>c&&i.push({x:a,first:t[c],total:l-c}),c=l}return i}function ye(t,e,n,o){
return Mt(t,e,n==="none"?St:Ze).map(({first:s,total:i})=>r("span",{class:"mark","data-t":s.t,title:i>1?`${o(s)}
and ${i-1} more`:o(s),style:{left:`${le(s.t,e)}px`},children:r(P,{name:n})}))}function No(t,e){let n=Mt(t,e,St),o=Math.max(4,...n.map(s=>s.total));return n.map(
({x:s,total:i})=>r("span",{class:"column",title:q(i,"change"),style:{left:`${s}px`,"--share":Math.sqrt(i/o)}}))}function Lo(t,e){return Mt(t.changes,e,St).map(({
first:n})=>r("span",{class:"notch",style:{left:`${le(n.t,e)}px`}}))}function Io(t){let e=[];for(let{t:n,look:o}of t.changes){let s=e.at(-1),i=o&&(K(o)||t.name);
s?.until===null&&s.text===i||(s?.until===null&&(s.until=n),o&&e.push({t:n,until:null,text:i,tone:o.tone}))}return e}var Ro=[.25,1,4,16],$n=.05,ue=2;function On(){let{story:t,t:e,go:n,chosen:o,place:s}=v(),[i,c]=Ie(),{from:a,span:l,isZoomed:f,zoom:p,pan:d}=Do(Math.max(t.end,$n),
e),_=Uo(),u=y=>{_.stop(),n({t:y>=t.end?null:Math.max(0,y)})},m=y=>u(Math.round(y*1e4)/1e4),h=y=>{let j=o?.changes??t.changes.filter(B=>!B.object.routine),H=y>0?
j[D(j,e)]:j.findLast(B=>B.t<e);H&&u(H.t)};ce({" ":_.toggle,ArrowLeft:y=>m(e-l/(y.shiftKey?10:100)),ArrowRight:y=>m(e+l/(y.shiftKey?10:100)),",":()=>h(-1),".":()=>h(
1),"+":()=>p(ue),"=":()=>p(ue),"-":()=>p(1/ue),0:()=>p(0),f:()=>t.failure&&u(t.failure.t)});let g=y=>a+(y.clientX-i.current.getBoundingClientRect().left)/c*l,w=y=>{
i.current.setPointerCapture(y.pointerId);let j=y.target.closest("[data-t]");j?u(Number(j.dataset.t)):m(g(y))},b=y=>i.current.hasPointerCapture(y.pointerId)&&m(g(
y)),M=y=>{y.preventDefault(),Math.abs(y.deltaX)>Math.abs(y.deltaY)?d(y.deltaX/c*l):p(ue**(-y.deltaY/200),g(y))},x=y=>{let j={Home:0,End:t.end}[y.key];j!==void 0&&
u(j)},Q=O(()=>Pn(t,o,{from:a,span:l,width:c}),[t.edition,o,a,l,c]),ee=y=>({transform:`translateX(${(y-a)/l*c}px)`}),fe=t.about.live&&s.t===null;return r("footer",
{"aria-label":"Timeline",children:[r("div",{class:"controls",children:[r(A,{icon:"previous",label:"Previous change",onClick:()=>h(-1)}),r(A,{icon:_.isOn?"pause":
"play",label:_.isOn?"Pause":"Play",onClick:_.toggle}),r(A,{icon:"next",label:"Next change",onClick:()=>h(1)}),r("select",{"aria-label":"Speed",value:_.speed,onChange:y=>_.
setSpeed(Number(y.target.value)),children:Ro.map(y=>r("option",{value:y,children:[y,"\xD7"]}))}),r("span",{class:"now",children:[r("b",{children:U(e)}),r("span",
{class:"faint",children:[" ","of ",U(t.end)," \xB7 ",new Date((t.about.began+e)*1e3).toISOString().slice(11,19)," UTC"]})]}),t.failure&&r("button",{class:"butto\
n","aria-label":"Go to the failure",onClick:()=>u(t.failure.t),children:[r(P,{name:"bad"})," ",r("span",{class:"wide",children:"Failure"})]}),t.about.live&&r("b\
utton",{class:"button","aria-pressed":fe,onClick:()=>u(t.end),children:fe?"Live":"Go live"}),r(A,{icon:"minus",label:"Zoom out",disabled:!f,onClick:()=>p(1/ue)}),
r(A,{icon:"plus",label:"Zoom in",onClick:()=>p(ue)}),r(A,{icon:"fit",label:"Show the whole run",disabled:!f,onClick:()=>p(0)})]}),r("div",{class:"lanes",children:[
r("div",{class:"names","aria-hidden":"true",children:Q.map(y=>r("div",{class:"clip",title:y.name,children:y.name},y.id))}),r("div",{ref:i,class:"track",tabIndex:0,
role:"slider","aria-label":"Time","aria-valuemin":0,"aria-valuemax":t.end,"aria-valuenow":e,"aria-valuetext":U(e),onPointerDown:w,onPointerMove:b,onWheel:M,onKeyDown:x,
children:[Q.map(y=>y.body),t.failure&&r("div",{class:"failed",style:ee(t.failure.t)}),r("div",{class:"cursor",style:ee(e)})]})]})]})}function Do(t,e){let[n,o]=C(
null),{from:s,span:i}=n??{from:0,span:t},c=(a,l)=>o(l>=t?null:{from:Math.max(0,Math.min(a,t-l)),span:l});return W(()=>{(e<s||e>s+i)&&c(e-i/2,i)},[e]),{from:s,span:i,
isZoomed:n!==null,pan:a=>c(s+a,i),zoom(a,l=e){let f=Math.max(i/a,$n);c(l-(l-s)/i*f,f)}}}function Uo(){let{story:t,t:e,go:n}=v(),[o,s]=C(!1),[i,c]=C(1),a=$();return a.
current={t:e,isOn:o},W(()=>{if(!o)return;let f=performance.now(),p=requestAnimationFrame(function d(){if(!a.current.isOn)return;let _=performance.now(),u=Math.round(
a.current.t*1e3+(_-f)*i)/1e3;f=_,n({t:u<t.end?u:null}),u<t.end?p=requestAnimationFrame(d):s(!1)});return()=>cancelAnimationFrame(p)},[o,i]),{isOn:o,speed:i,setSpeed:c,
toggle:()=>{let f=e>=t.end||e===t.failure?.t;!o&&f&&n({t:0}),s(!o)},stop:()=>s(!1)}}function En({story:t,server:e}){let[n,o]=nn(t),[,s]=C();W(()=>{e&&(e.onNews=()=>s({}))},[e]);let i=Le("(width < 900px)"),c=Math.max(0,Math.min(n.t??t.end,t.end)),
a=O(()=>new Ye(t,c),[D(t.changes,c),t.objects.length]),l=O(()=>vn(n),[n.namespace,n.search]),f=t.byKey.get(n.object),p=[...i?[{id:"cause",name:t.failure?"Cause":
"Not ready",body:r(_t,{})}]:[],{id:"overview",name:"Overview",body:r(Mn,{})},{id:"objects",name:"Objects",body:r(gn,{})},{id:"changes",name:"Changes",body:r(He,
{})},{id:"events",name:"Events",body:r(Be,{})},{id:"logs",name:"Logs",body:r(We,{})}];return r(ut.Provider,{value:{story:t,server:e,moment:a,t:c,place:n,go:o,passes:l,
chosen:f},children:[r(cn,{}),r("div",{class:f?"panes inspecting":"panes",children:[!i&&r("aside",{class:"side","aria-label":"What happened",children:r(_t,{})}),
r("main",{children:r(ze,{name:"Views",tabs:p,chosen:n.view,onChoose:d=>o({view:d})})}),f&&r(hn,{object:f})]}),r(On,{})]})}var An="argosy-token",jo=[100,300,600,1e3],Qe=class{trouble="";onNews=()=>{};#e;#n;#t=0;constructor(e){this.#e=e;let n=new URLSearchParams(location.hash.slice(1)).
get("token");n&&(localStorage.setItem(An,n),history.replaceState(null,"",location.pathname)),this.#n=localStorage.getItem(An),addEventListener("hashchange",()=>location.
hash.startsWith("#token=")&&location.reload())}async connect(){await this.#s(),this.#e.about.live&&this.#o()}act(e,n,o){let s={method:"POST",body:JSON.stringify(
{action:e,values:n})};return o?this.#r("run",s,[]):this.#r("command",s)}async#o(){for(;!this.trouble;){try{await this.#s()}catch(e){this.trouble=e.message}this.
onNews()}}async#s(){let{parts:e,next:n,anew:o,actions:s,trouble:i}=await this.#r(`story?from=${this.#t}`);if(o)throw location.reload(),new Error("The oldest dat\
a was dropped to stay within the size limit. Reloading\u2026");for(let c of e)this.#e.add(c);this.#t=n,this.actions=s,this.trouble=i}async#r(e,n,[o,...s]=jo){let i={
Authorization:`Bearer ${this.#n}`,"Content-Type":"application/json"},c=await fetch(e,{...n,headers:i}).catch(()=>null);if(!c){if(!o)throw new Error("Cannot reac\
h argosy dashboard. Start it again and open the URL that it prints.");return await new Promise(a=>setTimeout(a,o)),this.#r(e,n,s)}if(!c.ok)throw new Error(await c.
text());return c.json()}};async function Fo(t){let e=new Ae,n=document.getElementById("story"),o=n?null:new Qe(e);try{n?e.add(await Ee(n.textContent)):await o.connect()}catch(s){t.firstElementChild.
textContent=s.message;return}document.title=`${e.about.title} \xB7 Argosy`,t.replaceChildren(),jt(r(En,{story:e,server:o}),t)}Fo(document.getElementById("page"));})();
